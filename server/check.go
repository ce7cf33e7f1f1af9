package server

import (
	"errors"

	"github.com/ticketing-go/ticketing/internal/settings"
	"github.com/ticketing-go/ticketing/internal/store"
	"github.com/ticketing-go/ticketing/internal/systemd"
)

// Check tries what a start would try first and changes nothing: Load has read the files that settings name, and here are the
// directories. notes are for the user, a line each.
func Check(cfg *settings.Settings) (notes []string, err error) {
	if cfg.AuditDir != "" {
		if err := store.CheckWritable("AUDIT_DIR", cfg.AuditDir); err != nil {
			return nil, err
		}
	}
	cfg = new(*cfg) // the caller's settings stay unchanged
	notes = keepShortPodNames(cfg)
	notes = append(notes, systemd.UnreadableFiles(cfg.DataDir,
		cfg.ClientTokensFile, cfg.PeerTokenFile, cfg.AdminTokenFile, cfg.TLSCert, cfg.TLSKey, cfg.PeerTLSCert, cfg.PeerTLSKey, cfg.PeerTLSCA,
	)...)
	notes = append(notes, cfg.CertificateWarnings()...)
	if cfg.DataDir == "" {
		return notes, nil
	}
	if err := checkDefaultDir(cfg); err != nil {
		return nil, err
	}
	switch {
	case cfg.Clustered():
		err = store.Check(cfg.DataDir, cfg.Advertise)
	case cfg.PersistAll:
		err = store.CheckStandalone(cfg.DataDir)
	default:
		err = store.Check(cfg.DataDir, "")
	}
	if errors.Is(err, store.ErrDirInUse) { // who checks settings for the next start has a daemon running
		return append(notes, err.Error()), nil
	}
	return notes, err
}
