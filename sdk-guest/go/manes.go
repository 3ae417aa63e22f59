// Package manes is the Go SDK for Manes: write agents and capabilities as plain functions.
//
// An agent is a package with a variable Agent. Its functions receive events, and return events or an
// error:
//
//	package hello
//
//	var Agent = manes.Agent{
//		Name:      "hello",
//		Summary:   "Greets people by name",
//		Publishes: []string{"hello.greeted"},
//		On:        manes.Handlers{"hello.greet": manes.Handle(greet)},
//	}
//
//	func greet(ask Ask, event manes.Event) ([]manes.Draft, error) {
//		slog.Info("greeting", "name", ask.Name)
//		return manes.Emit("hello.greeted", Greeting{Text: "Hello, " + ask.Name})
//	}
//
// `manes build` makes a component of it. The log is the standard package log/slog.
//
//	emit one event, several events, or none   [Emit], a slice of [Draft], nil
//	fail without a retry, or with one         any error, [Retry]
//	read settings, count attempts             [Config], [Attempt]
//	ask a language model                      package manes/models
//	remember something                        package manes/memory
//	ask other agents, count their votes       package manes/tasks
//	emit events at set times                  package manes/schedules
//	call tools                                package manes/tools
//	send HTTP requests                        package manes/http
//	provide a capability                      [Effects]
//	provide tools for language models         [Toolbox]
//	call a capability                         packages below manes/wit, which `manes build` writes
//	test without a host                       package manes/manestest
package manes

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"manes/internal/failure"
	"manes/internal/topic"
)

// Agent describes an agent. The manifest decides which events it receives, and what it may do.
type Agent struct {
	// Name is the name of the agent.
	Name string
	// Version is the version of the component. If it is empty, it is 0.1.0.
	Version string
	// Summary is one line about the purpose of the agent.
	Summary string
	// Publishes are the topics on which the agent emits events. They can have wildcards.
	Publishes []string
	// On has a handler for each topic that the agent receives.
	On Handlers
}

// Handlers are functions by topic. A topic can have wildcards: `*` stands for one word, and `>` at the end
// for one or more. If several topics match an event, the longest one gets it.
type Handlers map[string]Handler

// Handler handles one event, and returns the events to emit. [Handle] makes a handler for data of a type.
//
// If it returns an error, no events are emitted. The event becomes a dead letter with the text of the error. An error
// of [Retry] asks for a later attempt instead.
type Handler func(event Event) ([]Draft, error)

// Handle makes a handler of a function that gets the data of the event as a value.
//
// The data are decoded as in [Event.Decode]. An event with other data is rejected.
func Handle[T any](handle func(data T, event Event) ([]Draft, error)) Handler {
	return func(event Event) ([]Draft, error) {
		var data T
		if err := event.Decode(&data); err != nil {
			return nil, err
		}
		return handle(data, event)
	}
}

// Subscribes returns the topics that the agent has handlers for, in alphabetical order.
func (agent Agent) Subscribes() []string {
	return slices.Sorted(maps.Keys(agent.On))
}

// Deliver handles an event as the component does. The data of the returned events are encoded: a string, or a
// []byte for binary data. A panic becomes an error with its place in the source.
func (agent Agent) Deliver(event Event) (drafts []Draft, err error) {
	defer func() {
		if reason := recover(); reason != nil {
			drafts, err = nil, failure.Panic(reason)
		}
	}()
	handler, err := agent.handler(event.Topic)
	if err != nil {
		return nil, err
	}
	drafts, err = handler(event)
	if retry, ok := RetryOf(err); ok {
		if tooLong := checkDelay(retry.After); tooLong != nil {
			return nil, fmt.Errorf("%s: %w", retry.Reason, tooLong)
		}
	}
	if err != nil {
		return nil, err
	}
	for i := range drafts {
		if drafts[i], err = drafts[i].Encode(); err != nil {
			return nil, err
		}
	}
	return drafts, nil
}

func (agent Agent) handler(name string) (Handler, error) {
	found := ""
	for pattern := range agent.On {
		if pattern == name || topic.Matches(pattern, name) && len(pattern) > len(found) && found != name {
			found = pattern
		}
	}
	if found == "" {
		return nil, fmt.Errorf("no handler for %s; this agent handles %s", name, strings.Join(agent.Subscribes(), ", "))
	}
	return agent.On[found], nil
}
