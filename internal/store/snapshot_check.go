package store

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash"
	"hash/crc64"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/hashicorp/raft"
)

var errChanged = errors.New("it has changed since it was written")

// knownSnapshot is a snapshot's metadata in memory. meta.json has no checksum, so this copy is what
// the files are compared with. It is immutable.
type knownSnapshot struct {
	path     string
	meta     snapshotMeta
	metaFile []byte
}

// snapshotMeta is the content of meta.json.
type snapshotMeta struct {
	raft.SnapshotMeta
	CRC []byte
}

// readKnownSnapshot reads the metadata in a snapshot's directory, and checks that it is consistent.
func readKnownSnapshot(path string) (*knownSnapshot, error) {
	content, err := os.ReadFile(filepath.Join(path, snapshotMetaName))
	if err != nil {
		return nil, err
	}
	s := &knownSnapshot{path: path, metaFile: content}
	decoder := json.NewDecoder(bytes.NewReader(content))
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&s.meta); err != nil {
		return nil, fmt.Errorf("%s: %w", snapshotMetaName, err)
	}
	if !s.meta.matchesName(filepath.Base(path)) || !s.meta.hasConsistentMembers() {
		return nil, fmt.Errorf("%s: %w", snapshotMetaName, errMalformed)
	}
	return s, nil
}

// matchesName reports whether m describes the directory of that name, which repeats term and index.
func (m *snapshotMeta) matchesName(name string) bool {
	position := fmt.Sprintf("%d-%d-", m.Term, m.Index)
	return m.Version == raft.SnapshotVersionMax && m.ID == name && strings.HasPrefix(name, position)
}

// hasConsistentMembers compares what is stored twice: Peers repeats the address of each voter, and
// a member's ID and address both end in its incarnation.
func (m *snapshotMeta) hasConsistentMembers() bool {
	for _, member := range m.Configuration.Servers {
		suffrage := raft.Nonvoter
		if bytes.Contains(m.Peers, []byte(member.Address)) {
			suffrage = raft.Voter
		}
		_, inID, _ := strings.Cut(string(member.ID), "#")
		_, inAddress, _ := strings.Cut(string(member.Address), "#")
		if member.Suffrage != suffrage || inID != inAddress {
			return false
		}
	}
	return m.ConfigurationIndex <= m.Index
}

// verify reads both files, and compares them with s.
func (s *knownSnapshot) verify() error {
	content, err := os.ReadFile(filepath.Join(s.path, snapshotMetaName))
	if err != nil {
		return err
	}
	if !bytes.Equal(content, s.metaFile) {
		return fmt.Errorf("%s: %w", snapshotMetaName, errChanged)
	}
	state, err := s.openState()
	if err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, state)
	return errors.Join(err, state.Close())
}

func (s *knownSnapshot) openState() (io.ReadCloser, error) {
	file, err := os.Open(filepath.Join(s.path, snapshotStateName))
	if err != nil {
		return nil, err
	}
	return &checkedState{ReadCloser: file, left: s.meta.Size, hash: crc64.New(stateCRC), sum: s.meta.CRC}, nil
}

// checkedState reads a snapshot's state, and withholds the last bytes unless the checksum matches.
// A member that receives a snapshot verifies only its length, and so rejects a damaged one.
type checkedState struct {
	io.ReadCloser
	left int64 // bytes
	hash hash.Hash64
	sum  []byte
}

// Read implements io.Reader.
func (c *checkedState) Read(p []byte) (int, error) {
	n, err := c.ReadCloser.Read(p)
	c.hash.Write(p[:n])
	c.left -= int64(n)
	if c.left > 0 && !errors.Is(err, io.EOF) {
		return n, err
	}
	if c.left != 0 || !bytes.Equal(c.hash.Sum(nil), c.sum) {
		return 0, fmt.Errorf("%s: %w", snapshotStateName, errChecksum)
	}
	return n, err
}
