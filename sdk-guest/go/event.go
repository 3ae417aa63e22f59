package manes

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"
)

// Event is a recorded event.
type Event struct {
	ID    string
	Topic string
	// Source is the sender: `agent/NAME` or `client/NAME`.
	Source string
	// Flow is the ID that an event shares with all events that follow from it.
	Flow string
	// Cause is the ID of the event whose handler emitted this event. It is empty for the first event of a flow.
	Cause string
	// Time is the same in a replay.
	Time time.Time
	// ContentType is the MIME type of Data.
	ContentType string
	Data        []byte
	// Extensions are CloudEvents extension attributes.
	Extensions map[string]string
}

// User returns the user for whom the agent works. It is empty if there is none.
func (event Event) User() string { return event.Extensions["manesuser"] }

// Thread returns the thread that the event belongs to. It is empty if there is none.
func (event Event) Thread() string { return event.Extensions["partitionkey"] }

// Decode stores the data in the value that target points to.
//
// A *[]byte gets the data as they are. A *string gets plain text, or the text of a JSON string. Everything else is
// decoded from JSON. The error names the topic and the field.
func (event Event) Decode(target any) error {
	if bytes, ok := target.(*[]byte); ok {
		*bytes = event.Data
		return nil
	}
	err := json.Unmarshal(event.Data, target)
	if text, ok := target.(*string); ok && err != nil && utf8.Valid(event.Data) {
		*text = string(event.Data)
		return nil
	}
	if err == nil {
		return nil
	}
	var mismatch *json.UnmarshalTypeError
	if errors.As(err, &mismatch) && mismatch.Field != "" {
		return fmt.Errorf("the data on %s do not match: the field %s is a %s, and must be a %s",
			event.Topic, mismatch.Field, mismatch.Value, mismatch.Type)
	}
	return fmt.Errorf("the data on %s do not match: %w", event.Topic, err)
}

// Draft is an event to emit. The host adds its ID, source, flow, cause and time.
type Draft struct {
	Topic string
	// Data are encoded as JSON, except for [Text] and []byte, which are emitted as they are.
	Data any
	// ContentType is the MIME type of the data. If it is empty, it follows from their type.
	ContentType string
	// Delay is the shortest time before the event is delivered.
	Delay time.Duration
	// Extensions are CloudEvents extension attributes.
	Extensions map[string]string
}

// Text is plain text as the data of a [Draft].
type Text string

// Emit returns one event, as the result of a handler. To emit several events, return a slice of [Draft].
func Emit(topic string, data any) ([]Draft, error) {
	return []Draft{{Topic: topic, Data: data}}, nil
}

// Encode returns the draft with data that are a string or a []byte, and with their type.
func (draft Draft) Encode() (Draft, error) {
	if err := checkDelay(draft.Delay); err != nil {
		return draft, err
	}
	contentType := ""
	switch data := draft.Data.(type) {
	case Text:
		contentType, draft.Data = "text/plain; charset=utf-8", string(data)
	case []byte:
		contentType = "application/octet-stream"
		if isText(draft.ContentType) && utf8.Valid(data) {
			draft.Data = string(data)
		}
	default:
		text, err := json.Marshal(data)
		if err != nil {
			return draft, fmt.Errorf("cannot write the data of %s as JSON: %w", draft.Topic, err)
		}
		contentType, draft.Data = "application/json", string(text)
	}
	if draft.ContentType == "" {
		draft.ContentType = contentType
	}
	return draft, nil
}

// checkDelay returns an error if the host cannot wait so long.
func checkDelay(delay time.Duration) error {
	if delay > (1<<32-1)*time.Millisecond {
		return fmt.Errorf("a delay of %s is not possible; the limit is 49 days, so wait in steps", delay)
	}
	return nil
}

// isText reports whether data of a MIME type are text.
func isText(contentType string) bool {
	kind, _, _ := strings.Cut(contentType, ";")
	return strings.HasPrefix(kind, "text/") || kind == "application/json" || strings.HasSuffix(kind, "+json")
}
