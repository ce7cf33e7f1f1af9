package store

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
)

// CommitMark names an entry that a member has seen committed. Raft does not store that, and without it a restarted member cannot
// tell a deposed leader's tail from committed entries that the rest of the cluster has lost.
type CommitMark struct {
	Index, Term uint64
	// Lost is set once the cluster has been found to lack that entry.
	Lost bool
}

const (
	commitMarkName = "committed"
	// The file has the index, the term, the flag and their checksum. It is overwritten in place, which needs no free space.
	commitMarkBodyBytes = 17
	commitMarkBytes     = commitMarkBodyBytes + 4
)

// CommitMark returns the mark that was saved last, or an earlier one. It is zero if the file is missing or damaged: the mark only
// serves to detect a loss, so no start depends on it.
func (d *Dir) CommitMark() CommitMark {
	b, err := os.ReadFile(filepath.Join(d.Path, commitMarkName))
	if err != nil || len(b) != commitMarkBytes {
		return CommitMark{}
	}
	body, sum := b[:commitMarkBodyBytes], b[commitMarkBodyBytes:]
	if binary.BigEndian.Uint32(sum) != crc32.Checksum(body, castagnoli) {
		return CommitMark{}
	}
	return CommitMark{Index: binary.BigEndian.Uint64(body), Term: binary.BigEndian.Uint64(body[8:]), Lost: body[16] == 1}
}

// SaveCommitMark writes the mark, and syncs it only if it is Lost. Calls must not overlap.
func (d *Dir) SaveCommitMark(m CommitMark) error {
	b := make([]byte, commitMarkBodyBytes, commitMarkBytes)
	binary.BigEndian.PutUint64(b, m.Index)
	binary.BigEndian.PutUint64(b[8:], m.Term)
	if m.Lost {
		b[16] = 1
	}
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	f, err := os.OpenFile(filepath.Join(d.Path, commitMarkName), os.O_CREATE|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(b)
	if err == nil && m.Lost {
		err = errors.Join(f.Sync(), syncDir(d.Path))
	}
	return errors.Join(err, f.Close())
}
