package main

import (
	"encoding/json"
	"hash/crc32"
	"io"
	"sync"

	sm "github.com/lni/dragonboat/v4/statemachine"
)

// change is an entry of the log.
type change struct {
	Key, Value string
	Old        []string // empty, or the expected value
}

const mismatch = 1 // the result of a change whose key did not have the expected value

// machine is the replicated state. A snapshot holds its exported fields.
type machine struct {
	lock    sync.Mutex // the library has its own lock, but does not hold it for progress
	Values  map[string]string
	Applied uint64 // the index of the last change
	Hash    uint32 // of all changes so far
}

func (m *machine) Update(entry sm.Entry) (sm.Result, error) {
	var c change
	if err := json.Unmarshal(entry.Cmd, &c); err != nil {
		return sm.Result{}, err
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	m.Applied, m.Hash = entry.Index, crc32.Update(m.Hash, crc32.IEEETable, entry.Cmd)
	if len(c.Old) > 0 && c.Old[0] != m.Values[c.Key] {
		return sm.Result{Value: mismatch}, nil
	}
	m.Values[c.Key] = c.Value
	return sm.Result{}, nil
}

func (m *machine) Lookup(key any) (any, error) { return m.Values[key.(string)], nil }

func (m *machine) SaveSnapshot(to io.Writer, _ sm.ISnapshotFileCollection, _ <-chan struct{}) error {
	return json.NewEncoder(to).Encode(m)
}

func (m *machine) RecoverFromSnapshot(from io.Reader, _ []sm.SnapshotFile, _ <-chan struct{}) error {
	image, err := io.ReadAll(from) // the library verifies only what has been read
	if err != nil {
		return err
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	clear(m.Values)
	return json.Unmarshal(image, m)
}

func (m *machine) Close() error { return nil }

func (m *machine) progress() (applied uint64, hash uint32) {
	m.lock.Lock()
	defer m.lock.Unlock()
	return m.Applied, m.Hash
}
