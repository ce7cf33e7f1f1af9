package gate

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
)

// roomPlacesFile returns a room's Config.PlacesFile. Its suffix keeps the file of a room "a.new"
// apart from the temporary file of a room "a".
func roomPlacesFile(placesFile, room string) string {
	if placesFile == "" {
		return ""
	}
	return placesFile + "." + room + ".room"
}

// removeEndedPlaces deletes the files of addresses that belong to no running room. It goes by the
// directory, because a room may have ended or left the calendar while the gate was down. The file of
// a gate without a calendar goes too, since nothing would ever empty it.
func (s *season) removeEndedPlaces() {
	cfg := &s.base.cfg
	if cfg.PlacesFile == "" {
		return
	}
	dir, base := filepath.Dir(cfg.PlacesFile), filepath.Base(cfg.PlacesFile)
	fileName := regexp.MustCompile(`^` + regexp.QuoteMeta(base) + `(?:\.(.+)\.room)?(?:\.new)?$`)
	entries, err := os.ReadDir(dir)
	for _, entry := range entries {
		parts := fileName.FindStringSubmatch(entry.Name())
		if parts != nil && s.running[parts[1]] == nil {
			err = errors.Join(err, os.Remove(filepath.Join(dir, entry.Name())))
		}
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		cfg.Log.Warn("a file with the addresses of a room that has ended may remain; delete it", "error", err)
	}
}
