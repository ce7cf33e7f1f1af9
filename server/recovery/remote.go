package recovery

import (
	"bufio"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/diskpace"
	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/peers"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/storelayout"
)

const defaultAdminPort = 5280

var (
	errFileExists = errors.New("it already exists: name a new file, or a directory")
	errNoDestDir  = errors.New("it is not a directory: create it first")
)

// remoteBackup is one run of `ticketingd backup --from`.
type remoteBackup struct {
	nodes      []string
	serverName string
	keep       int    // 0: all
	dir, name  string // of the result; without a name, archiveName chooses it

	source *downloader
	errs   io.Writer
}

// verifiedArchive describes an archive that holds all that its node had acknowledged.
type verifiedArchive struct {
	path         string
	cluster      peers.ClusterID
	report       string
	restoreFlags string
}

// backUpRemote is Backup for a command line with flags.
func backUpRemote(ctx context.Context, args []string, out, errs io.Writer) error {
	b := remoteBackup{errs: errs}
	dest, err := b.parse(args)
	if err == nil {
		b.source, err = newDownloader(b.serverName, silenceTimeout, errs)
	}
	if err != nil {
		return fmt.Errorf("%w: %w", err, ErrBackupUsage)
	}
	if err := b.setDest(dest); err != nil {
		return fmt.Errorf("%s: %w", dest, err)
	}
	archive, err := b.run(ctx)
	if err != nil {
		return fmt.Errorf("no backup was made: %w", err)
	}
	fmt.Fprintln(out, archive.report)
	fmt.Fprintf(out, restoreAdvice, archive.path, input.ShellWord(archive.path), archive.restoreFlags)
	if b.keep == 0 {
		return nil
	}
	if err := prune(archive.path, b.keep, out); err != nil {
		return fmt.Errorf("the backup is complete, but --keep failed: %w", err)
	}
	return nil
}

func (b *remoteBackup) parse(args []string) (dest string, err error) {
	flags := newFlagSet()
	lists := flags.StringArray("from", nil, "")
	flags.Func("keep", "", func(s string) error { return input.SetCount(&b.keep, s) })
	flags.StringVar(&b.serverName, "server-name", "", "")
	if err := flags.Parse(args); err != nil {
		return "", err
	}
	from := strings.Join(*lists, ",")
	for _, node := range input.List(from) {
		b.nodes = append(b.nodes, input.Address(node, defaultAdminPort))
	}
	dest = flags.Arg(0)
	switch {
	case len(b.nodes) == 0:
		return "", errors.New("name DIR and DEST without flags, or a node with --from")
	case strings.Contains(from, "@"):
		return "", errors.New("--from takes no credentials")
	case flags.NArg() != 1 || dest == "" || dest == standardInput:
		return "", errors.New("with --from, name one file or directory as DEST")
	case flags.Changed("keep") && b.keep < 1:
		return "", errors.New("--keep must be at least 1")
	}
	return dest, nil
}

// setDest creates no directory, because a missing one may be a disk that is not mounted.
func (b *remoteBackup) setDest(dest string) error {
	if info, err := os.Stat(dest); err == nil && info.IsDir() {
		b.dir = dest
		return removeAbandoned(dest)
	}
	if b.keep > 0 || strings.HasSuffix(dest, "/") {
		return errNoDestDir
	}
	b.dir, b.name = filepath.Dir(dest), filepath.Base(dest)
	if _, err := os.Stat(b.dir); err != nil {
		return fmt.Errorf("%w: create the parent directory first", err)
	}
	return checkAbsent(dest)
}

func checkAbsent(path string) error {
	_, err := os.Lstat(path)
	if err == nil {
		return errFileExists
	}
	return unlessDeleted(err)
}

// run tries the nodes in order.
func (b *remoteBackup) run(ctx context.Context) (*verifiedArchive, error) {
	var failure error
	for _, node := range b.nodes {
		if failure != nil {
			fmt.Fprintf(b.errs, "warning: %v; trying the next node\n", failure)
		}
		archive, err := b.attempt(ctx, node)
		// A change of the leader can replace the end of a log while it is sent.
		for copies := 1; copies < maxCopies && errors.Is(err, errUnverified); copies++ {
			archive, err = b.attempt(ctx, node)
		}
		if err == nil {
			return archive, nil
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		failure = fmt.Errorf("%s: %w", node, err)
	}
	return nil, failure
}

// attempt writes the archive under a hidden name until it is on disk and verified.
func (b *remoteBackup) attempt(ctx context.Context, node string) (*verifiedArchive, error) {
	began := time.Now()
	file, err := os.CreateTemp(b.dir, partialPrefix)
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.Remove(file.Name()) }() // it is gone after a success
	err = b.receive(ctx, node, file)
	if err := errors.Join(err, file.Close()); err != nil {
		return nil, err
	}
	archive, err := b.verify(ctx, node, file.Name())
	if err != nil {
		return nil, err
	}
	archive.path = filepath.Join(b.dir, archiveName(began, archive.cluster))
	if b.name != "" {
		archive.path = filepath.Join(b.dir, b.name)
		if err := checkAbsent(archive.path); err != nil {
			return nil, fmt.Errorf("%s: %w", archive.path, err)
		}
	}
	if err := os.Rename(file.Name(), archive.path); err != nil {
		return nil, err
	}
	return archive, syncPath(b.dir)
}

func (b *remoteBackup) receive(ctx context.Context, node string, file *os.File) error {
	buffer := bufio.NewWriterSize(io.MultiWriter(file, &diskpace.Writeback{Path: file.Name()}), blockBytes)
	compressor, _ := gzip.NewWriterLevel(buffer, gzip.BestSpeed) // the level is valid
	if err := b.source.download(ctx, node, compressor); err != nil {
		return err
	}
	if err := compressor.Close(); err != nil {
		return err
	}
	if err := buffer.Flush(); err != nil {
		return err
	}
	return file.Sync()
}

// verify reads the archive at path as `ticketingd recover --strict` does.
func (b *remoteBackup) verify(ctx context.Context, node, path string) (*verifiedArchive, error) {
	dir, err := unpackNamed(ctx, path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	received, err := classify(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnverified, renamedError{err, dir, "DATA_DIR"})
	}
	local := backup{dir: node, kind: received, errs: b.errs}
	verify := local.verifyLog
	if received == kindTokens {
		verify = local.verifyWithoutLog
	}
	report, err := verify(dir)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errUnverified, renamedError{err, dir, "DATA_DIR"})
	}
	cluster, err := tokenSequence(dir)
	if err != nil {
		return nil, err
	}
	return &verifiedArchive{cluster: cluster, report: report, restoreFlags: received.restoreFlags()}, context.Cause(ctx)
}

// tokenSequence returns the ID of the cluster or the standalone node that wrote dir.
func tokenSequence(dir string) (peers.ClusterID, error) {
	source, err := store.OpenSource(dir)
	if err == nil {
		return source.ID.Cluster, source.Close()
	}
	var tokens struct {
		Sequence peers.ClusterID `json:"sequence"`
	}
	content, err := os.ReadFile(filepath.Join(dir, storelayout.Single))
	if err == nil {
		err = json.Unmarshal(content, &tokens)
	}
	return tokens.Sequence, err
}
