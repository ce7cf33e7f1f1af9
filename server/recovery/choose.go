package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/autotoken"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
)

var (
	errNoChoice       = errors.New("name the backup that you want")
	errOnlyGates      = errors.New("it has only backups of gates: name one of them")
	errQueueInCluster = errors.New("this gate keeps its queue in a cluster: name a backup of one of the members")
	errOnlyTokens     = fmt.Errorf("%w: only PERSIST=all stores the queue. To continue the tokens, run `ticketingd recover BACKUP %s` "+
		"for a standalone node, or `ticketing init "+standaloneFlags+"` for a new cluster",
		store.ErrNoState, kindTokens.restoreFlags())
)

const gateQueueWarning = "warning: %s belongs to a gate, and only its queue is sent. Its buyers keep their places only at gates that have its secret.\n"

// candidate is a backup that has been read.
type candidate struct {
	listedBackup
	about   store.Recovered
	history store.Salvaged
	hasSale bool
	terms   peers.Terms // of the bootstrap
	alone   bool        // it is of a standalone node
}

// beganAfresh reports whether the tokens came from the clock by default, and so say nothing about an
// earlier cluster. A bootstrap that replaces one has its state, or a grace period for its leases.
func (c candidate) beganAfresh() bool {
	if !autotoken.Reached(c.about.HighestToken) || c.terms.Origin != "" || c.terms.Grace > 0 {
		return false
	}
	// The terms of a standalone node have a first token only if its log continues something.
	return !c.alone || c.terms.FirstToken <= 1
}

// chooseBackup returns the newest backup of a node in a directory of backups, and any other path as it is.
func chooseBackup(ctx context.Context, path string, errs io.Writer) (listedBackup, error) {
	named, err := classify(path)
	if err != nil || named != kindBackups {
		return listedBackup{path, named}, err
	}
	backups := listCandidates(path, errs)
	if len(backups) == 1 {
		return backups[0], nil
	}
	var candidates []candidate
	for _, backup := range backups {
		cmd := command{oldDir: backup.path, oldName: displayName(backup.path), kind: backup.kind}
		err := withDirectory(ctx, cmd, func(cmd command) error {
			if cmd.kind == kindGate {
				return nil
			}
			found, err := loadQueue(ctx, cmd, io.Discard, io.Discard)
			if err == nil {
				candidates = append(candidates, candidate{
					listedBackup: backup, about: found.about, history: found.history, terms: found.terms,
					hasSale: found.state.Semaphores > 0, alone: cmd.kind == kindStandalone,
				})
			}
			return err
		})
		if err != nil {
			return listedBackup{}, fmt.Errorf("cannot tell which backup is the newest: %w; %w", err, errNoChoice)
		}
	}
	if len(candidates) == 0 {
		return listedBackup{}, fmt.Errorf("%s: %w", displayName(path), errOnlyGates)
	}
	return newestOf(candidates)
}

// newestOf refuses if another cluster had higher tokens or the only sale, or if the newest began afresh
// beside it. That backup may come from another installation, or from a cluster that was bootstrapped by mistake.
func newestOf(candidates []candidate) (listedBackup, error) {
	newest := slices.MaxFunc(candidates, func(a, b candidate) int {
		if a.about.From != b.about.From {
			return a.about.LastEntry.Compare(b.about.LastEntry)
		}
		return cmp.Or(cmp.Compare(a.history.Term, b.history.Term), cmp.Compare(a.history.Index, b.history.Index))
	})
	for _, other := range candidates {
		hasMore := other.about.HighestToken >= newest.about.HighestToken || (other.hasSale && !newest.hasSale)
		if other.about.From != newest.about.From && (hasMore || newest.beganAfresh()) {
			return listedBackup{}, fmt.Errorf("%q is the newest, but does not continue the tokens and the sale of another cluster in %q: %w",
				newest.path, other.path, errNoChoice)
		}
	}
	return newest.listedBackup, nil
}

// listCandidates returns the backups of nodes in dir. Of the files that archiveName has named, it
// returns only each cluster's latest. Other names say nothing, and a copy changes a file's time.
func listCandidates(dir string, errs io.Writer) (candidates []listedBackup) {
	backups, unreadable := listBackups(dir)
	for _, path := range unreadable {
		fmt.Fprintf(errs, "warning: skipping %s, which is not a readable backup of a node\n", displayName(path))
	}
	seen := map[string]bool{}
	for _, backup := range slices.Backward(backups) {
		if backup.isDated() {
			cluster := clusterOf(filepath.Base(backup.path))
			if seen[cluster] {
				continue
			}
			seen[cluster] = true
		}
		if backup.kind != kindGate {
			candidates = append(candidates, backup)
		}
	}
	return candidates
}

// loadQueue reads and prints the state that a data directory would give a cluster.
func loadQueue(ctx context.Context, cmd command, out, errs io.Writer) (*result, error) {
	switch {
	case cmd.kind == kindTokens:
		return nil, fmt.Errorf("%s: %w", cmd.oldName, errOnlyTokens)
	case cmd.kind == kindGate && gatedir.At(cmd.oldDir).UsesCluster():
		return nil, fmt.Errorf("%s: %w", cmd.oldName, errQueueInCluster)
	case cmd.kind == kindGate:
		fmt.Fprintf(errs, gateQueueWarning, cmd.oldName)
	}
	source, err := store.OpenSource(cmd.kind.logDir(cmd.oldDir))
	if err != nil {
		return nil, err
	}
	defer func() { _ = source.Close() }()
	return inspect(ctx, source, cmd, out, errs)
}
