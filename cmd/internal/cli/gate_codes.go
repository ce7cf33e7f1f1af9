package cli

import (
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/gate/codes"
	"github.com/ticketing-go/ticketing/internal/durable"
	"github.com/ticketing-go/ticketing/internal/input"
)

const gateCodesHelp = `Prints a CSV file of members with three more columns before their own: a random code, the link that fills it in, and the
reference of its place. The result serves both as the list for --codes or --staff, and for a mail merge. Keep it secret.

To add members to such a result, append their rows with the code, the link and the reference left empty, and give it as FILE.
Each row keeps its code, and a row without one gets a new one.
A cell that a spreadsheet would run as a formula gets a leading apostrophe.`

const keepCodesAdvice = "to keep such codes, begin the file with the columns code, link and reference"

type gateCodesFlags struct{ page, semaphore, output string }

func (w *World) gateCodesCommand() *cobra.Command {
	var f gateCodesFlags
	c := &cobra.Command{
		Use: "codes FILE", Short: "Add a presale code and its link to each row of a member list", Long: gateCodesHelp, Args: cobra.ExactArgs(1),
		Example: "  ticketing gate codes members.csv --url https://tickets.example.com/event --output codes.csv",
		RunE:    func(_ *cobra.Command, args []string) error { return w.issueCodes(input.Path(args[0]), &f) },
	}
	set := c.Flags()
	set.SortFlags = false
	set.StringVar(&f.page, "url", "", "`URL` of the page to which the links lead (default: links without a host, to the home page)")
	set.StringVar(&f.semaphore, "semaphore", "door", "`name` of the room's semaphore, on which the references depend")
	set.StringVar(&f.output, "output", "", "write this `file` in one step, instead of printing; it may be FILE itself, of which a copy is then kept")
	return c
}

func (w *World) issueCodes(members string, f *gateCodesFlags) error {
	page, err := url.Parse(input.Value(f.page))
	isWeb := err == nil && (page.Scheme == "http" || page.Scheme == "https") && page.Host != "" && page.User == nil
	if f.page != "" && !isWeb {
		return usage("--url must be an http or https URL without credentials, such as https://tickets.example.com/event")
	}
	source, err := codes.Open(members)
	if err != nil {
		return listError(err)
	}
	defer func() { _ = source.Close() }()
	var issued codes.Issued
	write := func(out io.Writer) (err error) {
		issued, err = codes.Issue(out, source, func(code string) (string, string) { return gate.Invitation(page, f.semaphore, code) })
		return err
	}
	keepPrevious := func() error {
		if issued.UnusedLine > 0 {
			return usage("line %d seems to have a code already, which would stop working; %s; to replace them, give another --output", issued.UnusedLine, keepCodesAdvice)
		}
		return w.keepCopy(source)
	}
	if f.output == "" {
		err = write(w.Out)
	} else {
		err = w.replaceCodes(input.Path(f.output), source, write, keepPrevious)
	}
	if err != nil {
		return listError(err)
	}
	header := "no header row"
	if issued.HeaderLine > 0 {
		header = fmt.Sprintf("the header is line %d", issued.HeaderLine)
	}
	fmt.Fprintf(w.Errs, "codes: %d new, %d kept; %s\n", issued.New, issued.Kept, header)
	if issued.UnusedLine > 0 {
		w.warnf("line %d seems to have a code already, but every row got a new one; %s", issued.UnusedLine, keepCodesAdvice)
	}
	if f.page == "" {
		w.warnf("the links have no host; add --url before you mail them")
	}
	return nil
}

// listError gives a missing or invalid list its exit code.
func listError(err error) error {
	if _, isInvalid := errors.AsType[*input.Error](err); isInvalid || errors.Is(err, os.ErrNotExist) {
		return exit{err, exitUsage}
	}
	return err
}

// replaceCodes writes a file by renaming, so that a gate never reads half of it. Only its owner can read a new file. The only file that
// it replaces is the source, because any other may hold codes that have been mailed, and only after keepPrevious has succeeded.
func (w *World) replaceCodes(path string, source *os.File, write func(io.Writer) error, keepPrevious func() error) error {
	original, err := source.Stat()
	if err != nil {
		return err
	}
	if err := checkLinks(source.Name(), original); err != nil {
		return err
	}
	existing, err := os.Stat(path)
	replaces := err == nil
	if replaces && !os.SameFile(existing, original) {
		return usage("--output %s exists, and new codes would invalidate those in it; to add members, append their rows to it with "+
			"the code, the link and the reference left empty, and give it as FILE too", path)
	}
	file, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".*")
	if err != nil {
		return err
	}
	defer func() { _ = os.Remove(file.Name()) }() // fails once it is renamed
	err = write(file)
	switch {
	case err != nil:
	case replaces:
		err = w.inheritAccess(file, source, original)
	default:
		w.giveToDirOwner(file)
	}
	if err := errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	if replaces {
		if err := keepPrevious(); err != nil {
			return err
		}
	}
	if err := os.Rename(file.Name(), path); err != nil {
		return err
	}
	if err := durable.SyncDir(filepath.Dir(path)); err != nil {
		return fmt.Errorf("%s is written, but a power cut could undo that, so copy it to another disk before you mail its codes: %w", path, err)
	}
	return nil
}

// keepCopy copies a file to a new name beside it, which only its owner can read.
func (w *World) keepCopy(source *os.File) error {
	if _, err := source.Seek(0, io.SeekStart); err != nil {
		return err
	}
	path := source.Name()
	name := filepath.Base(path) + ".before-" + time.Now().Format("20060102T150405") + "-*"
	kept, err := os.CreateTemp(filepath.Dir(path), name)
	if err != nil {
		return err
	}
	_, err = io.Copy(kept, source)
	w.giveToDirOwner(kept)
	if err := errors.Join(err, kept.Sync(), kept.Close(), durable.SyncDir(filepath.Dir(path))); err != nil {
		return errors.Join(err, os.Remove(kept.Name()))
	}
	fmt.Fprintf(w.Errs, "the previous file is kept as %s\n", kept.Name())
	return nil
}

// setListPath rejects an empty path, such as an unset variable's, which would open a presale to everyone.
func setListPath(path *string) func(string) error {
	return func(text string) error {
		*path = input.Path(text)
		if *path == "" {
			return errors.New("the path is empty")
		}
		return nil
	}
}
