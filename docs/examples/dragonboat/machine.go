package main

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"github.com/lni/dragonboat/v4/raftio"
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
	lock   sync.Mutex // the library has its own lock, but does not hold it for report or LeaderUpdated
	Values map[string]string
	progress
}

type progress struct {
	Applied   uint64 // the index of the last change
	Hash      uint32 // of all changes so far
	restored  bool   // a snapshot has set Applied, and the library may not have taken its members yet
	sawLeader bool   // until then, a snapshot can only come from the node's own disk
	installed int    // snapshots from a leader
}

// LeaderUpdated gets its events in order, but late. So its line must not include the progress.
func (m *machine) LeaderUpdated(event raftio.LeaderInfo) {
	m.lock.Lock()
	defer m.lock.Unlock()
	m.sawLeader = m.sawLeader || event.LeaderID != raftio.NoLeader
	fmt.Printf(`{"harrow_state": {"role": %q, "term": %d}}`+"\n", role(event.ReplicaID, event.LeaderID), event.Term)
}

func (m *machine) logProgress() {
	fmt.Printf(`{"harrow_state": {"applied": %d, "hash": %d}}`+"\n", m.Applied, m.Hash)
}

func (m *machine) Update(entry sm.Entry) (sm.Result, error) {
	var c change
	if err := json.Unmarshal(entry.Cmd, &c); err != nil {
		return sm.Result{}, err
	}
	m.lock.Lock()
	defer m.lock.Unlock()
	m.Applied, m.Hash, m.restored = entry.Index, crc32.Update(m.Hash, crc32.IEEETable, entry.Cmd), false
	m.logProgress()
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
	if err := json.Unmarshal(image, m); err != nil {
		return err
	}

	m.restored = true
	if m.sawLeader {
		m.installed++
	}
	m.logProgress()
	return nil
}

func (m *machine) Close() error { return nil }

func (m *machine) report() progress {
	m.lock.Lock()
	defer m.lock.Unlock()
	return m.progress
}
