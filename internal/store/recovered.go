package store

import (
	"bufio"
	"errors"
	"fmt"
	"hash/crc64"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

const (
	// recoveredName is the file with the starting state of a cluster that is yet to be bootstrapped. It is a snapshot.
	recoveredName = storelayout.Recovered
	// recoveredVersion is the version of an identity that has such a state. Earlier releases would ignore the state and bootstrap an
	// empty cluster, but they refuse this version. The bootstrap restores version 1.
	recoveredVersion = 2
	// lostAndFoundName is in the root of an otherwise empty volume.
	lostAndFoundName = "lost+found"
)

// Recovered describes the starting state that a data directory holds until its bootstrap.
type Recovered struct {
	// From is the cluster that the state comes from.
	From peers.ClusterID `json:"from"`
	// HighestToken is the highest token that From is known to have issued.
	HighestToken uint64 `json:"highest_token"`
	// LastEntry is when the state's last entry was written, or zero if that is unknown.
	LastEntry time.Time `json:"last_entry,omitzero"`
	// Format is the log format of the state.
	Format uint8 `json:"format"`
	// Standalone, if not nil, replaces `ticketing init` for a standalone node.
	Standalone *peers.Terms `json:"standalone,omitempty"`
	// CRC is the checksum of the state. It is empty while the state is being written.
	CRC []byte `json:"crc,omitempty"`
}

// CheckFirstToken returns an error unless first exceeds the tokens of the state. how names the flag or setting.
func (r *Recovered) CheckFirstToken(first uint64, how string) error {
	if first > r.HighestToken {
		return nil
	}
	return fmt.Errorf("the recovered state has issued token %d, and may lack later ones: set %s to auto, or above that and above the highest "+
		"token that the database has seen", r.HighestToken, how)
}

// StandaloneTerms returns the first token and the grace period with which a standalone node adopts the state, given its FIRST_TOKEN
// and the longest lease that it allows.
func (r *Recovered) StandaloneTerms(firstToken uint64, longestLease time.Duration) (peers.Terms, error) {
	terms := peers.Terms{Grace: longestLease}
	if r.Standalone != nil {
		terms = *r.Standalone
	}
	if firstToken > 1 { // 1 is the default, which nobody has chosen
		terms.FirstToken = max(terms.FirstToken, firstToken)
	}
	return terms, r.CheckFirstToken(terms.FirstToken, "FIRST_TOKEN, or --first-token of `ticketingd recover`,")
}

// ErrNotEmpty says that the target of a recovery holds files.
var ErrNotEmpty = errors.New("it is not empty: name a new directory")

var (
	errInSource         = errors.New("it lies in the directory to recover, which must stay unchanged")
	errRecoveredState   = errors.New("it holds a recovered state")
	errRecoveredDamaged = errors.New("the recovered state is incomplete or damaged")
)

// CheckTarget returns the reason, if there is one, why WriteRecovered would reject path. It changes nothing.
func (s *Source) CheckTarget(path string) error {
	if s.contains(path) {
		return fmt.Errorf("%s: %w", path, errInSource)
	}
	return checkEmpty(path, lostAndFoundName)
}

// CheckTarget returns an error unless path is a missing or empty directory outside from, the directory to recover. It changes nothing.
func CheckTarget(from, path string) error { return (&Source{root: from}).CheckTarget(path) }

// lockTarget creates the target of a recovery if necessary, and locks it while it is empty.
func (s *Source) lockTarget(path string) (*dirLock, error) {
	if err := s.CheckTarget(path); err != nil {
		return nil, err
	}
	lock, err := lockDir(path)
	if err != nil {
		return nil, err
	}
	if err := checkEmpty(path, lostAndFoundName, lockName); err != nil { // a node may have run there since the first check
		return nil, errors.Join(err, lock.Close())
	}
	return lock, nil
}

func checkEmpty(path string, tolerated ...string) error {
	entries, err := os.ReadDir(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, entry := range entries {
		if !slices.Contains(tolerated, entry.Name()) {
			return fmt.Errorf("%s: %w", path, ErrNotEmpty)
		}
	}
	return nil
}

// WriteRecovered stores a starting state in the empty directory at path. write produces the state, and verify reads it back. After
// a crash or an error, no node starts in the directory with less than the whole state.
func (s *Source) WriteRecovered(path string, about Recovered, write func(io.Writer) error, verify func(io.Reader) error) error {
	lock, err := s.lockTarget(path)
	if err != nil {
		return err
	}
	d := &Dir{Path: path, lock: lock, ID: Identity{Version: recoveredVersion, Recovered: &about}}
	defer func() { _ = d.Close() }()
	if err := d.writeRecovered(write, verify); err != nil {
		return fmt.Errorf("%s: %w: empty the directory, and recover again", path, err)
	}
	return nil
}

func (d *Dir) writeRecovered(write func(io.Writer) error, verify func(io.Reader) error) error {
	// The identity comes first, so that an interrupted recovery cannot pass for an empty directory.
	if err := writeJSON(d.Path, identityName, &d.ID); err != nil {
		return err
	}
	if err := writeJSON(d.Path, peersName, map[string]peers.Start{}); err != nil {
		return err
	}
	sum, err := writeWithCRC(filepath.Join(d.Path, recoveredName), write)
	if err != nil {
		return err
	}
	d.ID.Recovered.CRC = sum
	state, err := d.OpenRecovered()
	if err != nil {
		return err
	}
	if err := errors.Join(verify(state), state.Close(), syncDir(d.Path)); err != nil {
		return err
	}
	return writeJSON(d.Path, identityName, &d.ID)
}

func writeWithCRC(path string, write func(io.Writer) error) (sum []byte, err error) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	hash := crc64.New(stateCRC)
	out := bufio.NewWriter(io.MultiWriter(file, hash))
	err = errors.Join(write(out), out.Flush(), file.Sync(), file.Close())
	return hash.Sum(nil), err
}

// OpenRecovered returns the starting state of a directory whose identity has Recovered set, after verifying its checksum.
func (d *Dir) OpenRecovered() (io.ReadCloser, error) {
	state, err := openVerified(filepath.Join(d.Path, recoveredName), d.ID.Recovered.CRC)
	if err != nil {
		return nil, fmt.Errorf("%w (%w)", errRecoveredDamaged, err)
	}
	return state, nil
}

// isRecovered reports whether the identity that was read is that of a directory with a starting state.
func (d *Dir) isRecovered() bool {
	return d.ID.Version == recoveredVersion && d.ID.Recovered != nil
}

// verifyRecovered fails a start unless the starting state is whole.
func (d *Dir) verifyRecovered() error {
	state, err := d.OpenRecovered()
	if err != nil {
		return d.cannotStart(err)
	}
	return state.Close()
}

// saveBootstrapped writes the identity of a member whose log has taken over the starting state, and then deletes that state.
func (d *Dir) saveBootstrapped() error {
	d.ID.Version, d.ID.Recovered = 1, nil
	if err := d.Save(); err != nil {
		return err
	}
	_ = os.Remove(filepath.Join(d.Path, recoveredName)) // it only wastes space
	return nil
}

// recoveredAt returns the directory at path if it holds a starting state, and otherwise nil.
func recoveredAt(path string) *Dir {
	d := &Dir{Path: path}
	if readJSON(path, identityName, &d.ID) != nil || !d.isRecovered() {
		return nil
	}
	return d
}

// checkAdoptable is CheckStandalone for a directory that holds a starting state.
func (d *Dir) checkAdoptable() error {
	if err := CheckWritable("DATA_DIR", d.Path); err != nil {
		return err
	}
	if !exists(d.Path, singleName) {
		if err := d.verifyRecovered(); err != nil {
			return err
		}
	}
	return checkUnlocked(d.Path)
}

// AdoptRecovered turns a directory that holds a starting state into that of a standalone node, for OpenStandalone. It does nothing
// with any other directory. terms chooses the first token and the grace period, and bootstrap writes the state to the new log.
func AdoptRecovered(path string, o Options, terms func(*Recovered) (peers.Terms, error), bootstrap func(*Identity, *State, io.Reader) error) error {
	if recoveredAt(path) == nil {
		return nil
	}
	lock, err := lockDir(path)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }()
	d := recoveredAt(path) // again, now that nobody can change it
	if d == nil {
		return nil
	}
	if !exists(path, singleName) {
		if err := d.buildStandalone(o, terms, bootstrap); err != nil {
			return err
		}
	}
	// The identity goes last: while it is there, the next start repeats this step.
	remove := func(name string) error { return os.RemoveAll(filepath.Join(path, name)) }
	if err := errors.Join(d.removeLog(), remove(recoveredName), remove(peersName)); err != nil {
		return fmt.Errorf("DATA_DIR: %w", err)
	}
	return errors.Join(remove(identityName), syncDir(path))
}

// buildStandalone builds the log in its subdirectory, and commits by writing single.json.
func (d *Dir) buildStandalone(o Options, terms func(*Recovered) (peers.Terms, error), bootstrap func(*Identity, *State, io.Reader) error) error {
	if err := d.verifyRecovered(); err != nil {
		return err
	}
	chosen, err := terms(d.ID.Recovered)
	if err != nil {
		return fmt.Errorf("DATA_DIR %s: %w", d.Path, err)
	}
	node := &Dir{Path: filepath.Join(d.Path, standaloneName), ID: Identity{
		Version: 1, Incarnation: peers.NewIncarnation(), Client: standaloneClient, Formed: true, Size: 1,
		Cluster: peers.NewClusterID(), Terms: chosen,
	}}
	state, err := d.OpenRecovered()
	if err != nil {
		return err
	}
	defer state.Close()
	st, err := node.Create(o)
	if err != nil {
		return err
	}
	if err := errors.Join(bootstrap(&node.ID, st, state), st.Close(), node.Save(), syncDir(d.Path)); err != nil {
		return fmt.Errorf("DATA_DIR %s: cannot adopt the recovered state (no data was lost): %w", d.Path, err)
	}
	return writeJSON(d.Path, singleName, singleFile{Version: logVersion, Starts: 1, Sequence: node.ID.Cluster}.withChecksum())
}
