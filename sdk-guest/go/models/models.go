// Package models asks language models.
//
// [Ask] sends one text. A [Conversation] keeps the messages, and lets the model call tools. The manifest defines the
// models, and `models = ["default"]` in an agent's section grants one.
//
//	title, err := models.Ask("default", "A title for: "+text)
//	if err != nil {
//		return nil, err
//	}
//
// The errors are those of package manes, such as manes.ErrDenied.
package models

import (
	"fmt"

	"manes/internal/failure"
	"manes/internal/wit/manes/llm/chat"
	"manes/tools"
)

// The types of a request and its reply.
type (
	// Request is a request to a model.
	Request = chat.Request
	// Message is a message of a conversation.
	Message = chat.Message
	// Attachment is a picture or a file.
	Attachment = chat.Attachment
	// Reply is the answer to a request.
	Reply = chat.Reply
	// Turn is one answer of a model.
	Turn = chat.Turn
	// Tool is a tool that the model may call.
	Tool = chat.Tool
	// ToolCall is a tool call that a model wants to make.
	ToolCall = chat.ToolCall
	// ToolResult is the result of a tool call.
	ToolResult = chat.ToolResult
	// Stop is the reason why an answer ended.
	Stop = chat.Stop
	// Usage is the size and the price of a request and its answer.
	Usage = chat.Usage
)

// The reasons why an answer ended.
const (
	StopDone     = chat.StopDone
	StopCalls    = chat.StopCalls
	StopLength   = chat.StopLength
	StopFiltered = chat.StopFiltered
)

// maxTurns is the highest number of answers in one [Conversation.Answer].
const maxTurns = 50

// Ask sends one text to a model, and returns the text of its answer. An empty name means the model `default`.
func Ask(model, prompt string) (string, error) {
	answer, err := chat.Ask(model, prompt)
	return answer, failure.Of(err)
}

// Complete sends a conversation, and returns the next answer of the model.
func Complete(request Request) (Reply, error) {
	reply, err := chat.Complete(request)
	return reply, failure.Of(err)
}

// Conversation is a conversation with a model.
//
//	conversation := models.Conversation{Instructions: "You answer questions about orders.", Tools: tools.Available()}
//	answer, err := conversation.Answer("Where is order 7?")
type Conversation struct {
	// Model is the name of a model in the manifest. Empty means `default`.
	Model string
	// Instructions tell the model what to do.
	Instructions string
	// Tools are the tools that the model may call.
	Tools []tools.Tool
	// Messages are the messages so far, without the instructions.
	Messages []Message
}

// Answer adds a text, and returns the answer. It first calls the tools that the model wants to call. If a tool fails
// or is denied, the model gets the reason and can continue.
func (c *Conversation) Answer(text string) (string, error) {
	c.Messages = append(c.Messages, Message{User: &text})
	for range maxTurns {
		reply, err := Complete(c.request())
		if err != nil {
			return "", err
		}
		if err := incomplete(reply); err != nil {
			return "", err
		}
		turn := reply.Turn
		c.Messages = append(c.Messages, Message{Assistant: &turn})
		if len(turn.Calls) == 0 {
			return turn.Text, nil
		}
		for _, call := range turn.Calls {
			c.Messages = append(c.Messages, Message{Tool: &ToolResult{ID: call.ID, Text: perform(call)}})
		}
	}
	return "", fmt.Errorf("the model still calls tools after %d answers", maxTurns)
}

// incomplete returns an error if a part of the answer is missing.
func incomplete(reply Reply) error {
	switch reply.Stop {
	case StopLength:
		return fmt.Errorf("%w: the answer of %s was cut off after %d tokens; raise `max_tokens` of the model, "+
			"unless a budget or its context is the limit", failure.Malformed, reply.Model, reply.Usage.Output)
	case StopFiltered:
		return fmt.Errorf("%w: %s refused to answer, or its provider filtered the answer: %.200s",
			failure.Malformed, reply.Model, reply.Turn.Text)
	}
	return nil
}

func (c *Conversation) request() Request {
	request := Request{Model: c.Model}
	if c.Instructions != "" {
		request.Messages = append(request.Messages, Message{System: &c.Instructions})
	}
	request.Messages = append(request.Messages, c.Messages...)
	for _, tool := range c.Tools {
		request.Tools = append(request.Tools, Tool(tool))
	}
	return request
}

// perform calls a tool, and returns the text for the model.
func perform(call ToolCall) string {
	output, err := tools.CallJSON(call.Name, call.Arguments)
	if err != nil {
		return err.Error()
	}
	return output.Text
}
