package manestest_test

import (
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"time"

	"manes"
	"manes/http"
	"manes/manestest"
	"manes/memory"
	"manes/models"
	"manes/schedules"
	"manes/tools"
)

type person struct {
	Name string `json:"name"`
}

func agent(name string, publishes []string, on manes.Handlers) manes.Agent {
	return manes.Agent{Name: name, Publishes: publishes, On: on}
}

var greeter = agent("greeter", []string{"hello.greeted"}, manes.Handlers{
	"hello.greet": manes.Handle(func(p person, _ manes.Event) ([]manes.Draft, error) {
		if manes.Attempt() == 1 {
			return nil, manes.Retry("busy", time.Minute)
		}
		slog.Info("greeting", "name", p.Name)
		return manes.Emit("hello.greeted", person{manes.Config("greeting", "Hello") + ", " + p.Name})
	}),
})

func TestBusDeliversWhatFollows(t *testing.T) {
	counter := agent("counter", []string{"letters.>"}, manes.Handlers{
		"hello.*": manes.Handle(func(p person, _ manes.Event) ([]manes.Draft, error) {
			if p.Name == "Ada" {
				return nil, nil
			}
			return []manes.Draft{{Topic: "letters.counted", Data: len(p.Name)}, {Topic: "letters.text", Data: manes.Text(p.Name)}}, nil
		}),
	})
	loud := agent("loud", nil, manes.Handlers{
		"letters.counted": manes.Handle(func(int, manes.Event) ([]manes.Draft, error) { return manes.Emit("noise", nil) }),
	})
	bus := manestest.NewBus(t, greeter, counter, loud)
	bus.Config["greeting"] = "Ahoy"
	flow := bus.Send("hello.greet", person{"Ada"})

	var topics []string
	for _, event := range flow.Events {
		topics = append(topics, event.Topic)
	}
	if got := strings.Join(topics, " "); got != "hello.greet hello.greeted letters.counted letters.text" {
		t.Error(got)
	}
	if text := string(flow.On("letters.text")[0].Data); text != "Ahoy, Ada" {
		t.Error(text)
	}
	if len(flow.Failures) != 1 || flow.Failures[0].Agent != "loud" || !strings.Contains(flow.Failures[0].Err.Error(), "noise") {
		t.Error(flow.Failures)
	}
	if len(bus.Log) != 1 || bus.Log[0].Level != "info" || bus.Log[0].Fields["name"] != "Ada" {
		t.Error(bus.Log)
	}
}

func TestFailuresNameTheirPlace(t *testing.T) {
	host := manestest.New(t)
	broken := agent("broken", nil, manes.Handlers{
		"a": manes.Handle(func(names []string, _ manes.Event) ([]manes.Draft, error) {
			return manes.Emit("b", names[3])
		}),
		"c": manes.Handle(func(person, manes.Event) ([]manes.Draft, error) { return nil, nil }),
	})
	for _, test := range []struct {
		topic string
		data  any
		want  string
	}{
		{"a", []string{}, "index out of range [3] with length 0 (manestest_test.go:"},
		{"c", map[string]any{"name": 5}, "the data on c do not match: the field name is a number, and must be a string"},
		{"d", nil, "no handler for d; this agent handles a, c"},
	} {
		if _, err := host.Run(broken, test.topic, test.data); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("got %v, want %s", err, test.want)
		}
	}
}

func TestModelsToolsAndRequestsHaveAnswers(t *testing.T) {
	host := manestest.New(t)
	host.CallTool = func(name, arguments string) (tools.Output, error) {
		if name == "a/read" {
			return tools.Output{Text: "read " + arguments}, nil
		}
		return tools.Output{}, manes.ErrDenied
	}
	host.Complete = func(request models.Request) (models.Reply, error) {
		last := request.Messages[len(request.Messages)-1]
		if last.Tool != nil {
			return models.Reply{Turn: models.Turn{Text: last.Tool.Text}}, nil
		}
		return models.Reply{Turn: models.Turn{Calls: []models.ToolCall{{Name: "a/read", Arguments: "{}"}, {Name: "a/write"}}}}, nil
	}
	conversation := models.Conversation{Instructions: "x"}
	if answer, err := conversation.Answer("go"); answer != "denied" || err != nil || len(conversation.Messages) != 5 {
		t.Error(answer, err, len(conversation.Messages))
	}

	host.Send = func(request http.Request) (http.Response, error) {
		return http.Response{Status: 404, Body: []byte(request.Method)}, nil
	}
	if response, err := http.Send(http.Request{URL: "https://example.com"}); response.Status != 404 || string(response.Body) != "GET" || err != nil {
		t.Error(response, err)
	}

	host.Ask = func(string, string) (string, error) { return "", manes.ErrUnavailable }
	_, err := models.Ask("", "hi")
	if retry, ok := manes.RetryOf(err); !ok || retry.After == 0 || !errors.Is(err, manes.ErrUnavailable) {
		t.Error(err)
	}
}

func TestCountersAndSets(t *testing.T) {
	manestest.New(t)
	err := errors.Join(memory.Add("user/n", 1), memory.Add("user/n", -3), memory.AddMember("thread/", "a/%*\n"))
	if entry, _ := memory.Get("user/n"); err != nil || entry.Value != "-2" {
		t.Error(entry, err)
	}
	const key = "thread/a%2F%25%2A%0A"
	for _, err := range []error{memory.Add(key, 1), memory.AddMember("user/s", "a"), memory.RemoveMember("user/", "")} {
		if !errors.Is(err, manes.ErrInvalid) {
			t.Error(err)
		}
	}
	err = memory.RemoveMember("thread/", "a/%*\n")
	if entry, _ := memory.Get(key); err != nil || entry != nil {
		t.Error(entry, err)
	}
}

func TestAgentsHaveAMemory(t *testing.T) {
	bus := manestest.NewBus(t, agent("counter", nil, manes.Handlers{
		"visit": manes.Handle(func(name string, _ manes.Event) ([]manes.Draft, error) {
			visits := 0
			entry, err := memory.Get("agent/" + name)
			if entry != nil {
				err = entry.Decode(&visits)
			}
			if err == nil {
				err = memory.Put("agent/"+name, visits+1)
			}
			if name == "" {
				err = errors.New("no name")
			}
			return nil, err
		}),
	}))
	for _, name := range []string{"Ada", "Ada", ""} {
		bus.Send("visit", name)
	}
	entry, err := memory.Get("agents/counter/Ada")
	if err != nil || entry.Value != "2" || entry.Version != 2 || entry.Changed.Year() != 2026 {
		t.Error(entry, err)
	}
	if entry, err := memory.Get("agents/counter/"); entry != nil || err != nil {
		t.Error(entry, err)
	}
}

func TestEntriesAreFoundByPrefixAndByWords(t *testing.T) {
	manestest.New(t)
	for i := range 250 {
		if _, err := memory.Append("shared/log/", fmt.Sprintf("Green tea %d", i)); err != nil {
			t.Fatal(err)
		}
	}
	last, count := "", 0
	for entry := range memory.Scan("shared/") {
		if entry.Key <= last {
			t.Error(entry.Key)
		}
		last, count = entry.Key, count+1
	}
	if count != 250 {
		t.Error(count)
	}
	hits, err := memory.Search("shared/", "249 cocoa", 5)
	if err != nil || len(hits) != 1 || hits[0].Key != last || hits[0].Excerpt != `"Green tea 249"` {
		t.Error(hits, err)
	}
	if err := errors.Join(memory.Remove(last, 1), memory.Put(last, nil, 0)); err != nil {
		t.Error(err)
	}
	err = memory.Put(last, nil, 7)
	var conflict *memory.ConflictError
	if retry, ok := manes.RetryOf(err); !ok || retry.After != 0 || !errors.As(err, &conflict) || conflict.Version != 1 {
		t.Error(err)
	}
}

func TestOnlySuccessfulHandlersChangeTheSchedules(t *testing.T) {
	host := manestest.New(t)
	planner := agent("planner", nil, manes.Handlers{
		"plan": manes.Handle(func(city string, _ manes.Event) ([]manes.Draft, error) {
			err := errors.Join(
				schedules.Set(schedules.Schedule{Name: "report", At: "30 8 * * 1-5", Topic: "report.due", Data: city}),
				schedules.Set(schedules.Schedule{Name: "backup", At: "0 3 * * *", Topic: "backup.due"}),
			)
			all := schedules.All()
			if err != nil || len(all) != 2 || all[0].Name != "backup" || fmt.Sprintf("%s", all[0].Data) != "{}" {
				t.Error(all, err)
			}
			if city == "" {
				return nil, errors.New("no city")
			}
			return nil, schedules.Remove("backup")
		}),
	})
	for _, city := range []string{"Oslo", ""} {
		_, _ = host.Run(planner, "plan", city)
	}
	all := schedules.All()
	if len(all) != 1 || all[0].At != "30 8 * * 1-5" || fmt.Sprintf("%s", all[0].Data) != `"Oslo"` {
		t.Error(all)
	}
}
