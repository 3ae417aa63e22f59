// Package program calls what version 0.3.0 added to the SDK for Go.
package program

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"manes"
	"manes/calls"
	"manes/memory"
	"manes/models"
)

var Agent = manes.Agent{
	Name:      "go",
	Version:   "0.3.0",
	Summary:   "Calls the additions",
	Publishes: []string{"go.done"},
	On:        manes.Handlers{"go": manes.Handle(handle)},
}

type Ask struct{ Name string }

// Answer has the texts of all three formats.
type Answer struct {
	Choices []struct{ Message, Delta struct{ Content string } }
	Output  []Answer
	Content []struct{ Text string }
}

// check rejects the event if there is an error.
func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func parse(text string) (answer Answer) {
	check(json.Unmarshal([]byte(text), &answer))
	return answer
}

func body(question string, isStreamed bool) string {
	return fmt.Sprintf(`{"messages":[{"role":"user","content":%q}],"max_tokens":100,"stream":%t}`, question, isStreamed)
}

func relay(format calls.Format, betas, body string) Answer {
	id := calls.StartRelay(calls.RelayRequest{Model: "default", Format: format, Betas: betas, Body: body})
	return parse(must(calls.FinishRelay(id)))
}

func stream(question string) (text string) {
	id, events := calls.StartRelay(calls.RelayRequest{Format: calls.FormatChat, Body: body(question, true)}), ""
	for piece := calls.ReadRelay(id); piece != nil; piece = calls.ReadRelay(id) {
		events += *piece
	}
	for line := range strings.Lines(events + must(calls.FinishRelay(id))) {
		if strings.HasPrefix(line, "data: {") {
			for _, choice := range parse(line[len("data: "):]).Choices {
				text += choice.Delta.Content
			}
		}
	}
	return text
}

func handle(ask Ask, event manes.Event) ([]manes.Draft, error) {
	result := map[string]any{"user": event.User(), "thread": event.Thread()}

	question, within := "Greet "+ask.Name+".", uint64(600_000)
	request := models.Request{Messages: []models.Message{{User: &question}}}
	model, tool := calls.StartModel(request), calls.StartTool("toolbox/add", `{"a":1,"b":2}`)
	result["model"] = must(calls.FinishModel(model)).Turn.Text
	result["first"] = *calls.Next(&within) == tool
	result["tool"] = json.RawMessage(*must(calls.FinishTool(tool)).Data)
	calls.Cancel(calls.StartModel(request))
	result["cancelled"] = calls.Next(nil) == nil

	headers := []struct{ F0, F1 string }{{"accept", "text/plain"}}
	page := calls.StartHTTP(calls.HTTPRequest{Method: "POST", URL: "no address", Headers: headers, Body: []byte("tea")})
	var response calls.HTTPResponse
	response, err := calls.FinishHTTP(page)
	result["http"] = fmt.Sprint(response.Status, response.Headers, response.Body, err)
	if errors.Is(err, manes.ErrDenied) {
		result["http"] = "denied"
	}

	result["chat"] = relay(calls.FormatChat, "", body("Name a city.", false)).Choices[0].Message.Content
	result["responses"] = relay(calls.FormatResponses, "", `{"input":"Name a river."}`).Output[0].Content[0].Text
	result["messages"] = relay(calls.FormatMessages, "lakes", body("Name a lake.", false)).Content[0].Text
	result["stream"] = stream("Count to three.")

	check(memory.Add("user/go/count", 1))
	check(memory.Add("user/go/count", -3))
	result["counter"] = json.RawMessage(must(memory.Get("user/go/count")).Value)
	for _, drink := range []string{"tea", "coffee", "milk", "tea"} {
		check(memory.AddMember("thread/go/", drink))
	}
	check(memory.RemoveMember("thread/go/", "coffee"))
	var members []json.RawMessage
	for entry, err := range memory.Scan("thread/go/") {
		members = append(members, json.RawMessage(must(entry, err).Value))
	}
	result["members"] = members
	return manes.Emit("go.done", result)
}
