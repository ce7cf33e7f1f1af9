package settings

import (
	"log/slog"
	"os"

	"github.com/ticketing-go/ticketing/internal/pause"
)

// statTokenFiles ignores pipes and devices, which cannot be read twice.
func (s *Settings) statTokenFiles() (files stamp) {
	for _, path := range []string{s.ClientTokensFile, s.AdminTokenFile, s.PeerTokenFile, s.MetricsTokenFile} {
		if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
			files = append(files, info)
		}
	}
	return files
}

// WatchTokenFiles calls changed whenever a token file has changed since Load and then stayed the same for one poll, so that a
// file is not read while it is being written. It follows symbolic links, as Kubernetes Secret volumes require, and returns when
// stop is closed.
func (s *Settings) WatchTokenFiles(stop <-chan struct{}, changed func()) {
	loaded, previous := s.tokenFiles, s.tokenFiles
	for pause.For(certificatePoll, stop) {
		current := s.statTokenFiles()
		if current.equal(previous) && !current.equal(loaded) {
			loaded = current
			changed()
		}
		previous = current
	}
}

// ReloadAdminToken rereads ADMIN_TOKEN_FILE. If ok is false the caller keeps its token: there is no such setting, or the file
// is invalid, which is logged.
func (s *Settings) ReloadAdminToken(log *slog.Logger) (token Secret, ok bool) {
	return reloadToken(log, "ADMIN_TOKEN_FILE", s.AdminTokenFile)
}

// ReloadMetricsToken is ReloadAdminToken for METRICS_TOKEN_FILE.
func (s *Settings) ReloadMetricsToken(log *slog.Logger) (token Secret, ok bool) {
	return reloadToken(log, "METRICS_TOKEN_FILE", s.MetricsTokenFile)
}

// ReloadPeerToken is ReloadAdminToken for the PEER_TOKEN_FILE of a cluster member.
func (s *Settings) ReloadPeerToken(log *slog.Logger) (token Secret, ok bool) {
	if !s.Clustered() {
		return Secret{}, false
	}
	return reloadToken(log, "PEER_TOKEN_FILE", s.PeerTokenFile)
}

func reloadToken(log *slog.Logger, setting, path string) (Secret, bool) {
	info, err := os.Stat(path)
	readOnce := err == nil && !info.Mode().IsRegular() // a pipe or a device
	if path == "" || readOnce {
		return Secret{}, false
	}
	token, warnings, err := readOneToken(setting, path)
	if err != nil {
		log.Error("cannot reload token file; keeping the current token", "error", err.Error())
		return Secret{}, false
	}
	for _, w := range warnings {
		log.Warn(w)
	}
	log.Info("token file reloaded", "file", path)
	return token, true
}
