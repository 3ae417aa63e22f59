// Package memory is the memory of agents. It outlives attempts, flows and the host. `memory = ["agent/*"]` in an agent's
// section grants its own keys.
//
//	err := memory.Put("agent/customers/ada", Customer{Tea: "green"})
//	…
//	entry, err := memory.Get("agent/customers/ada")
//
// Others see the changes when the handler has succeeded, together with its events. If it fails, nothing has changed.
//
// The errors are [ConflictError], manes.ErrDenied and manes.ErrInvalid.
package memory

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"time"

	"manes"
	"manes/internal/failure"
	"manes/internal/wit/manes/memory/memory"
)

// pageSize is the number of entries that [Scan] reads at once.
const pageSize = 100

// Entry is an entry of the memory.
type Entry struct {
	Key string
	// Value is a text, usually JSON.
	Value string
	// Version increases with each change of the key.
	Version uint64
	// Changed is the time of the last change.
	Changed time.Time
}

// Decode stores the JSON value in the value that target points to.
func (entry Entry) Decode(target any) error {
	if err := json.Unmarshal([]byte(entry.Value), target); err != nil {
		return fmt.Errorf("the value of %s does not match: %w", entry.Key, err)
	}
	return nil
}

// Hit is an entry that a search has found.
type Hit struct {
	Entry
	// Excerpt is a part of the value, with the words that were found.
	Excerpt string
}

// ConflictError means that the entry has another version than expected. If a handler returns it, the event is handled
// again at once.
type ConflictError struct {
	// Version is the version of the entry, or 0 if there is no entry.
	Version uint64
}

func (e *ConflictError) Error() string {
	return fmt.Sprintf("the entry has another version than expected: %d", e.Version)
}

// Unwrap returns the request for the next attempt.
func (e *ConflictError) Unwrap() error { return manes.Retry(e.Error(), 0) }

// Get returns the entry with this key, or nil if there is no entry.
func Get(key string) (*Entry, error) {
	found, err := memory.Get(key)
	if found == nil {
		return nil, errorOf(err)
	}
	entry := entryOf(*found)
	return &entry, nil
}

// Put adds an entry or replaces its value, which is written as JSON. With an expected version, it does so only if the
// entry has this version; 0 means that there is no entry.
func Put(key string, value any, expected ...uint64) error {
	text, err := encode(key, value)
	if err != nil {
		return err
	}
	return errorOf(memory.Put(key, text, first(expected)))
}

// Append adds an entry with a new key that begins with prefix, and returns the key. The key has the time of the call.
func Append(prefix string, value any) (string, error) {
	text, err := encode(prefix, value)
	if err != nil {
		return "", err
	}
	key, err := memory.Append(prefix, text)
	return key, errorOf(err)
}

// Remove removes an entry. An expected version means the same as in [Put].
func Remove(key string, expected ...uint64) error {
	return errorOf(memory.Remove(key, first(expected)))
}

// Scan returns all entries whose keys begin with prefix, in the order of their keys. An error ends the loop:
//
//	for entry, err := range memory.Scan("agent/customers/") {
//		if err != nil {
//			return nil, err
//		}
//		…
//	}
func Scan(prefix string) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		for after := ""; ; {
			page, err := memory.Scan(prefix, after, pageSize)
			if err != nil {
				yield(Entry{}, errorOf(err))
			}
			if len(page) == 0 {
				return
			}
			for _, found := range page {
				if !yield(entryOf(found), nil) {
					return
				}
				after = found.Key
			}
		}
	}
}

// Search returns the entries whose keys begin with prefix and whose values have at least one of these words, best first.
// It does not find changes of this attempt.
func Search(prefix, words string, limit int) ([]Hit, error) {
	found, err := memory.Search(prefix, words, uint32(limit))
	hits := make([]Hit, len(found))
	for i, hit := range found {
		hits[i] = Hit{entryOf(hit.Entry), hit.Excerpt}
	}
	return hits, errorOf(err)
}

// Add adds to a counter, which is an entry with a whole number. A missing entry counts as 0.
func Add(key string, amount int64) error {
	return errorOf(memory.Add(key, amount))
}

// AddMember adds a text to the set prefix, which ends with a slash. A scan lists the members as JSON strings.
func AddMember(prefix, member string) error {
	return errorOf(memory.AddMember(prefix, member))
}

// RemoveMember removes a text from a set. If another attempt adds it before this one ends, it stays.
func RemoveMember(prefix, member string) error {
	_, err := memory.RemoveMember(prefix, member)
	return errorOf(err)
}

func entryOf(found memory.Entry) Entry {
	changed, _ := time.Parse(time.RFC3339, found.Changed)
	return Entry{found.Key, found.Value, found.Version, changed}
}

func encode(key string, value any) (string, error) {
	text, err := json.Marshal(value)
	if err != nil {
		return "", fmt.Errorf("cannot write the value of %s as JSON: %w", key, err)
	}
	return string(text), nil
}

func first(expected []uint64) *uint64 {
	if len(expected) == 0 {
		return nil
	}
	return &expected[0]
}

func errorOf(err error) error {
	var refusal memory.Error
	if errors.As(err, &refusal) && refusal.Conflict != nil {
		return &ConflictError{*refusal.Conflict}
	}
	return failure.Of(err)
}
