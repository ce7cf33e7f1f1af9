package store

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync"

	"github.com/hashicorp/raft-wal/metadb"
	"github.com/hashicorp/raft-wal/types"
)

// knownValues is a copy in memory of the votes and the list of segments in wal-meta.db, which have
// no checksum there.
type knownValues struct {
	mu     sync.Mutex // held while the file is written or read
	file   fs.FileInfo
	values map[boltKey]string
}

func (l *segmentList) metaPath() string { return filepath.Join(l.dir, walMetaName) }

func (l *segmentList) readValues() (map[boltKey]string, error) {
	content, err := os.ReadFile(l.metaPath())
	if err != nil {
		return nil, err
	}
	values := map[boltKey]string{}
	if err := readBolt(content, values); err != nil {
		return nil, fmt.Errorf("%s: %w", l.metaPath(), err)
	}
	return values, nil
}

// trackValues takes the file's present content for the right one. It must precede all writes.
func (l *segmentList) trackValues() error {
	file, statErr := os.Stat(l.metaPath())
	values, readErr := l.readValues()
	l.known.file, l.known.values = file, values
	return errors.Join(statErr, readErr)
}

// verifyValues fails unless a start would open the file that bbolt writes, and find what it wrote.
func (l *segmentList) verifyValues() error {
	l.known.mu.Lock()
	defer l.known.mu.Unlock()
	if _, err := os.Stat(l.dir); err != nil {
		return fmt.Errorf("the log's directory: %w", err)
	}
	if err := verifySameFile(l.metaPath(), l.known.file); err != nil {
		return err
	}
	values, err := l.readValues()
	if err == nil && !maps.Equal(values, l.known.values) {
		return fmt.Errorf("%s: %w", l.metaPath(), errChanged)
	}
	return err
}

// SetStable implements types.MetaStore.
func (l *segmentList) SetStable(key, value []byte) error {
	return l.full.write(func() error { return l.storeValue(key, value) })
}

func (l *segmentList) storeValue(key, value []byte) error {
	l.known.mu.Lock()
	defer l.known.mu.Unlock()
	if err := l.BoltMetaDB.SetStable(key, value); err != nil {
		return err
	}
	at := boltKey{metadb.StableBucket, string(key)}
	if value == nil {
		delete(l.known.values, at)
	} else {
		l.known.values[at] = string(value)
	}
	return nil
}

func (l *segmentList) storeList(list types.PersistentState) error {
	l.known.mu.Lock()
	defer l.known.mu.Unlock()
	if err := l.BoltMetaDB.CommitState(list); err != nil {
		return err
	}
	encoded, err := json.Marshal(list)
	l.known.values[boltKey{metadb.MetaBucket, metadb.MetaKey}] = string(encoded)
	return err
}
