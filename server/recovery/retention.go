package recovery

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/peers"
)

// abandonedAfter is the time without a write after which a partial file has no living process.
const abandonedAfter = time.Hour

// archivePattern matches the results of archiveName, and captures the cluster.
var archivePattern = regexp.MustCompile(`^ticketing-\d{8}T\d{6}Z-([0-9a-f]{8})\.tgz$`)

// archiveName returns a file name that sorts by time.
func archiveName(at time.Time, cluster peers.ClusterID) string {
	return fmt.Sprintf("ticketing-%s-%x.tgz", at.UTC().Format("20060102T150405Z"), cluster[:4])
}

// clusterOf returns the cluster in a result of archiveName.
func clusterOf(name string) string { return archivePattern.FindStringSubmatch(name)[1] }

// listArchives returns the files in dir that archiveName has named, the oldest first.
func listArchives(dir string) (names []string) {
	entries, _ := os.ReadDir(dir) // its callers have read dir, and reported any error
	for _, entry := range entries {
		if entry.Type().IsRegular() && archivePattern.MatchString(entry.Name()) {
			names = append(names, entry.Name())
		}
	}
	return names
}

// prune leaves keep archives of the cluster whose latest one is at path, including that one. Other
// clusters keep theirs, or one that was bootstrapped by mistake would displace the backups that
// its operator needs.
func prune(path string, keep int, out io.Writer) error {
	dir, latest := filepath.Dir(path), filepath.Base(path)
	earlier := slices.DeleteFunc(listArchives(dir), func(name string) bool {
		return name == latest || clusterOf(name) != clusterOf(latest)
	})
	surplus := max(0, len(earlier)+1-keep)
	for _, name := range earlier[:surplus] {
		if err := os.Remove(filepath.Join(dir, name)); err != nil {
			return err
		}
		fmt.Fprintln(out, "Deleted", name)
	}
	return nil
}

// removeAbandoned deletes the partial files that killed backups have left in dir.
func removeAbandoned(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, entry := range entries {
		if !entry.Type().IsRegular() || !strings.HasPrefix(entry.Name(), partialPrefix) {
			continue
		}
		info, err := entry.Info()
		if err == nil && time.Since(info.ModTime()) > abandonedAfter {
			_ = os.Remove(filepath.Join(dir, entry.Name())) // it only wastes space
		}
	}
	return nil
}
