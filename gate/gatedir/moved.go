package gatedir

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
)

// The default directory is named after the gate's port, so a gate on another port would begin with an open door. Each such directory
// therefore records whether it has a sale, and a gate looks at those beside its own.

const (
	portPrefix = "gate-"
	// upgradePatience is for how long after its gate's stop a directory without SaleFile is taken to have a sale.
	upgradePatience = time.Hour
)

// ErrMoved means that a gate would leave its sale behind in the directory of another port.
var ErrMoved = errors.New("the default directory is named after the port of --listen")

// NameFor returns the name of the default directory of a gate on that port.
func NameFor(port int) string { return portPrefix + strconv.Itoa(port) }

// IsNamedAfterPort reports whether d has a name from NameFor.
func (d Dir) IsNamedAfterPort() bool {
	port, hasPrefix := strings.CutPrefix(filepath.Base(d.Path), portPrefix)
	_, err := strconv.ParseUint(port, 10, 16)
	return hasPrefix && err == nil
}

// Site tells the gates of one machine apart, whatever their ports.
type Site struct {
	Shop      string `json:"shop"` // empty with --forward-auth
	Semaphore string `json:"semaphore"`
	Scope     string `json:"scope"` // the hosts and paths of the shop that the gate serves
}

// Sale is what a directory says about the sale on its own server, also while that is down.
type Sale struct {
	Site Site `json:"site"`
	// Until is when the sale counts as abandoned, unless its gate runs again. It is zero if a new door would do as well.
	Until time.Time `json:"until,omitzero"`
	// TookOver is the time of the directory's first start. It is zero if another gate was running, which makes this a second gate.
	TookOver time.Time `json:"took_over,omitzero"`
}

// ReadSale fails if no Sale has been written.
func (d Dir) ReadSale() (sale Sale, err error) {
	content, err := os.ReadFile(d.file(SaleFile))
	if err != nil {
		return Sale{}, err
	}
	err = json.Unmarshal(content, &sale)
	return sale, err
}

// WriteSale replaces the record in one step.
func (d Dir) WriteSale(sale Sale) error { return d.writeJSON(SaleFile, sale) }

// FirstSale returns the record with which a start in d begins. It must precede WriteState.
func (d Dir) FirstSale(site Site, now time.Time) Sale {
	sale, _ := d.ReadSale() // a missing or damaged record is replaced
	sale.Site = site
	if input.Exists(d.file(StateFile)) {
		return sale
	}
	sale.TookOver = now
	for _, other := range d.otherPorts() {
		if other.isRunning() {
			sale.TookOver = time.Time{}
		}
	}
	return sale
}

// CheckOtherPorts returns ErrMoved if the site's latest sale is in the directory of another port. It changes nothing.
func (d Dir) CheckOtherPorts(site Site, now time.Time) error {
	lastStart := modified(d.file(StateFile))
	for _, other := range d.otherPorts() {
		sale, err := other.ReadSale()
		if err != nil {
			sale = other.guessSale(site)
		}
		isLatest := lastStart.IsZero() || sale.TookOver.After(lastStart)
		mayBeOtherShop := site.Shop == "" && other.isRunning()
		if sale.Site == site && sale.Until.After(now) && isLatest && !mayBeOtherShop {
			return fmt.Errorf("%w, so this start would leave out the sale of another port. To go on with that sale, give --data-dir %s. "+
				"To start without it, give --data-dir %s", ErrMoved, input.ShellWord(other.Path), input.ShellWord(d.Path))
		}
	}
	return nil
}

// guessSale stands in for the record that releases up to 1.21.0 do not write. A gate's stop is the last change to its directory.
func (d Dir) guessSale(site Site) Sale {
	state, _ := d.ReadState() // a damaged state matches no site
	if !state.Flags.OwnServer || state.Flags.Semaphore != site.Semaphore || d.isRunning() {
		return Sale{}
	}
	return Sale{Site: site, Until: modified(d.Path).Add(upgradePatience)}
}

// otherPorts returns the directories beside d that are named after a port, except those of gates on a cluster.
func (d Dir) otherPorts() (others []Dir) {
	parent := filepath.Dir(d.Path)
	entries, _ := os.ReadDir(parent) // which may not exist yet
	for _, entry := range entries {
		other := At(filepath.Join(parent, entry.Name()))
		if other.Path != d.Path && other.IsNamedAfterPort() && !other.UsesCluster() {
			others = append(others, other)
		}
	}
	return others
}

func (d Dir) isRunning() bool {
	_, err := ReadAccess(d.Path)
	return err == nil
}

// modified returns the zero time for a file that does not exist.
func modified(path string) time.Time {
	info, err := os.Stat(path)
	if err != nil {
		return time.Time{}
	}
	return info.ModTime()
}
