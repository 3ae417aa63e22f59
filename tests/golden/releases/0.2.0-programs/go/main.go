// Package program calls every package of the SDK for Go.
package program

import (
	"encoding/json"
	"errors"
	"log/slog"
	"time"

	"manes"
	"manes/http"
	"manes/memory"
	"manes/models"
	"manes/schedules"
	"manes/tasks"
	"manes/tools"
)

var Agent = manes.Agent{
	Name:      "go",
	Version:   "0.2.0",
	Summary:   "Calls every package",
	Publishes: []string{"go.done", "judge", "auditor", "tick"},
	On:        manes.Handlers{"go": manes.Handle(handle)},
}

type Ask struct{ Name, URL string }

type Verdict struct {
	OK  bool   `json:"ok"`
	Why string `json:"why"`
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

func each[T, R any](items []T, convert func(T) R) (results []R) {
	for _, item := range items {
		results = append(results, convert(item))
	}
	return results
}

func scan(prefix string) (values []json.RawMessage) {
	for entry, err := range memory.Scan(prefix) {
		values = append(values, json.RawMessage(must(entry, err).Value))
	}
	return values
}

func fetch(url string) ([]manes.Draft, error) {
	headers := map[string]string{"accept": "text/plain"}
	response, err := http.Send(http.Request{Method: "POST", URL: url, Headers: headers, Body: []byte("tea")})
	if errors.Is(err, manes.ErrUnavailable) || response.Status == 503 {
		return nil, manes.Retry("the server is busy", time.Second)
	}
	return []manes.Draft{{Topic: "go.done", Data: response.Body, ContentType: response.Headers["content-type"]}}, err
}

func handle(ask Ask, event manes.Event) ([]manes.Draft, error) {
	if ask.URL != "" {
		return fetch(ask.URL)
	}
	slog.Info("started", "topic", event.Topic, "source", event.Source, "attempt", manes.Attempt())
	result := map[string]any{"greeting": manes.Config("greeting", "Ahoy") + ", " + ask.Name}

	result["model"] = must(models.Ask("default", "Greet "+ask.Name+"."))
	chat := models.Conversation{Model: "default", Instructions: "You add numbers.", Tools: tools.Available()}
	result["chat"] = must(chat.Answer("What is 1 plus 2?"))
	schema := `{"type":"object","required":["city"],"properties":{"city":{"type":"string"}}}`
	question, tokens := "Name a city.", uint32(100)
	request := models.Request{Messages: []models.Message{{User: &question}}, Schema: &schema, MaxTokens: &tokens}
	check(json.Unmarshal([]byte(must(models.Complete(request)).Turn.Text), &result))

	result["tools"] = each(tools.Available(), func(tool tools.Tool) string { return tool.Name })
	result["tool"] = json.RawMessage(*must(tools.Call("toolbox/add", map[string]int{"a": 1, "b": 2})).Data)
	slog.Debug(must(tools.CallJSON("toolbox/add", `{"a":2,"b":2}`)).Text)

	agrees := func(verdict Verdict) bool { return verdict.OK }
	result["task"] = must(tasks.Ask[Verdict]("judge", ask.Name)).Why
	result["tasks"] = each(must(tasks.AskAll[Verdict]("judge", []string{ask.Name, "Bob"})), agrees)
	result["passed"] = must(tasks.Votes([]string{"judge", "auditor"}, ask.Name, 2, agrees)).Passed
	ids := must(tasks.Start([]manes.Draft{{Topic: "judge", Data: manes.Text("Bob"), Delay: time.Millisecond}}))
	var waited Verdict
	check(must(tasks.Wait(ids, 1, 10*time.Minute))[0].Decode(&waited))
	result["waited"] = waited.Why
	check(tasks.Cancel(ids))

	check(memory.Put("agent/name", ask.Name, 0))
	entry := must(memory.Get("agent/name"))
	var name string
	check(entry.Decode(&name))
	result["memory"] = name
	key := must(memory.Append("agent/notes/", "green tea"))
	result["notes"] = scan("agent/notes/")
	result["hits"] = len(must(memory.Search("agent/notes/", "coffee", 5)))
	check(memory.Remove("agent/name", entry.Version))
	check(memory.Remove(key))

	data := map[string]string{"city": "Oslo"}
	check(schedules.Set(schedules.Schedule{Name: "tick", At: "30 8 * * 1-5", Zone: "Europe/Oslo", Topic: "tick", Data: data}))
	result["schedules"] = each(schedules.All(), func(schedule schedules.Schedule) string { return schedule.Name })
	check(schedules.Remove("tick"))
	result["left"] = len(schedules.All()) + len(scan("agent/"))
	return manes.Emit("go.done", result)
}
