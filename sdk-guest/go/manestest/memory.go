package manestest

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"manes"
	"manes/internal/wit/manes/memory/memory"
)

// entries is the memory of the agents in a test.
type entries struct {
	// saved has the entries that all agents see.
	saved map[string]memory.Entry
	// changes are the changes of the agent that handles an event. A removed entry is nil.
	changes map[string]*memory.Entry
	// agent is the name of the agent that handles an event. Outside of handlers, it is empty.
	agent string
	// appended is the number of keys that Append made.
	appended int
}

// attempt lets an agent handle an event. The others see its changes if that succeeds.
func (own *entries) attempt(agent manes.Agent, event manes.Event) ([]manes.Draft, error) {
	// Another agent can wait for this one.
	changes, name := own.changes, own.agent
	own.changes, own.agent = map[string]*memory.Entry{}, cmp.Or(agent.Name, "test")
	drafts, err := agent.Deliver(event)
	if err == nil {
		own.save()
	}
	own.changes, own.agent = changes, name
	return drafts, err
}

// save shows the changes to all agents.
func (own *entries) save() {
	own.saved, own.changes = own.current(), map[string]*memory.Entry{}
}

// current returns the entries that the agent sees.
func (own *entries) current() map[string]memory.Entry {
	current := maps.Clone(own.saved)
	for key, entry := range own.changes {
		if entry == nil {
			delete(current, key)
		} else {
			current[key] = *entry
		}
	}
	return current
}

func (host *Host) replaceMemory() {
	host.memory = entries{saved: map[string]memory.Entry{}, changes: map[string]*memory.Entry{}}
	own := &host.memory
	Replace(host.t, &memory.Get, func(key string) (*memory.Entry, error) {
		entry, ok := own.current()[own.full(key)]
		if !ok {
			return nil, nil
		}
		entry.Key = key
		return &entry, nil
	})
	Replace(host.t, &memory.Put, func(key, value string, expected *uint64) error {
		return own.change(key, &value, expected)
	})
	Replace(host.t, &memory.Append, func(prefix, value string) (string, error) {
		own.appended++
		key := fmt.Sprintf("%s%06d", prefix, own.appended)
		return key, own.change(key, &value, nil)
	})
	Replace(host.t, &memory.Remove, func(key string, expected *uint64) error {
		return own.change(key, nil, expected)
	})
	Replace(host.t, &memory.Scan, func(prefix, after string, limit uint32) ([]memory.Entry, error) {
		found := slices.DeleteFunc(own.below(prefix), func(entry memory.Entry) bool { return entry.Key <= after })
		return found[:min(len(found), int(limit))], nil
	})
	Replace(host.t, &memory.Search, func(prefix, words string, limit uint32) (hits []memory.Hit, err error) {
		for _, entry := range own.below(prefix) {
			has := func(word string) bool { return strings.Contains(strings.ToLower(entry.Value), word) }
			if len(hits) < int(limit) && slices.ContainsFunc(strings.Fields(strings.ToLower(words)), has) {
				hits = append(hits, memory.Hit{Entry: entry, Excerpt: entry.Value})
			}
		}
		return hits, nil
	})
	Replace(host.t, &memory.Add, own.add)
	Replace(host.t, &memory.AddMember, own.addMember)
	Replace(host.t, &memory.RemoveMember, own.removeMember)
}

func (own *entries) add(key string, amount int64) error {
	count, err := strconv.ParseInt(cmp.Or(own.current()[own.full(key)].Value, "0"), 10, 64)
	if err != nil {
		reason := fmt.Sprintf("the value of %s is not a whole number", key)
		return memory.Error{Invalid: &reason}
	}
	value := strconv.FormatInt(count+amount, 10)
	return own.change(key, &value, nil)
}

func (own *entries) addMember(prefix, member string) error {
	key, err := memberKey(prefix, member)
	if err != nil {
		return err
	}
	text, _ := json.Marshal(member) // every string has a JSON form
	value := string(text)
	return own.change(key, &value, nil)
}

func (own *entries) removeMember(prefix, member string) (uint64, error) {
	key, err := memberKey(prefix, member)
	if err != nil {
		return 0, err
	}
	version := own.saved[own.full(key)].Version
	return version, own.change(key, nil, nil)
}

// memberKey returns the key of a member of a set.
func memberKey(prefix, member string) (string, error) {
	if !strings.HasSuffix(prefix, "/") || member == "" {
		reason := "the prefix of a set must end with a slash, and the member must not be empty"
		return "", memory.Error{Invalid: &reason}
	}
	key := prefix
	for _, character := range member {
		if unicode.IsControl(character) || strings.ContainsRune("%/*", character) {
			key += url.QueryEscape(string(character))
		} else {
			key += string(character)
		}
	}
	return key, nil
}

// full returns the key for all agents: `agent/note` of the agent `hello` is `agents/hello/note`.
func (own *entries) full(key string) string {
	if rest, ok := strings.CutPrefix(key, "agent/"); ok {
		return "agents/" + cmp.Or(own.agent, "test") + "/" + rest
	}
	return key
}

// change sets the value of an entry, or removes the entry if there is no value.
func (own *entries) change(key string, value *string, expected *uint64) error {
	key = own.full(key)
	version := own.current()[key].Version
	if expected != nil && *expected != version {
		return memory.Error{Conflict: &version}
	}
	own.changes[key] = nil
	if value != nil {
		own.changes[key] = &memory.Entry{Value: *value, Version: version + 1, Changed: "2026-01-01T00:00:00Z"}
	}
	if own.agent == "" {
		own.save()
	}
	return nil
}

// below returns the entries whose keys begin with prefix, in the order of their keys.
func (own *entries) below(prefix string) (found []memory.Entry) {
	current := own.current()
	for _, key := range slices.Sorted(maps.Keys(current)) {
		if rest, ok := strings.CutPrefix(key, own.full(prefix)); ok {
			entry := current[key]
			entry.Key = prefix + rest
			found = append(found, entry)
		}
	}
	return found
}
