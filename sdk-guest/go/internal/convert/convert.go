// Package convert turns the events of a host into those of package manes, and the other way round.
package convert

import (
	"maps"
	"slices"
	"time"

	"manes"
	"manes/internal/wit/manes/agent/types"
)

// Event returns an event as agents get it.
func Event(event types.Event) manes.Event {
	own := manes.Event{
		ID:          event.ID,
		Topic:       event.Topic,
		Source:      event.Source,
		Flow:        event.Flow,
		ContentType: event.ContentType,
		Extensions:  map[string]string{},
	}
	own.Time, _ = time.Parse(time.RFC3339, event.Time)
	if event.Cause != nil {
		own.Cause = *event.Cause
	}
	if event.Data.Text != nil {
		own.Data = []byte(*event.Data.Text)
	} else {
		own.Data = *event.Data.Binary
	}
	for _, extension := range event.Extensions {
		own.Extensions[extension.F0] = extension.F1
	}
	return own
}

// Draft returns an encoded draft as the host gets it.
func Draft(draft manes.Draft) types.Draft {
	emitted := types.Draft{Topic: draft.Topic, ContentType: draft.ContentType, DelayMs: Milliseconds(draft.Delay)}
	switch data := draft.Data.(type) {
	case string:
		emitted.Data.Text = &data
	case []byte:
		emitted.Data.Binary = &data
	}
	for _, name := range slices.Sorted(maps.Keys(draft.Extensions)) {
		emitted.Extensions = append(emitted.Extensions, struct{ F0, F1 string }{name, draft.Extensions[name]})
	}
	return emitted
}

// Milliseconds rounds up, so that a delay is never shorter. Package manes has refused a delay that does not fit.
func Milliseconds(delay time.Duration) uint32 {
	return uint32(max((delay+time.Millisecond-1)/time.Millisecond, 0))
}
