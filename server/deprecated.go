package server

import (
	"log/slog"
	"time"

	"github.com/ticketing-go/ticketing/admin"
	"github.com/ticketing-go/ticketing/settings"
)

// Settings is the former name of [settings.Settings].
//
// Deprecated: Use [settings.Settings].
type Settings = settings.Settings

// Action is the former name of [settings.Action].
//
// Deprecated: Use [settings.Action].
type Action = settings.Action

// Listener is the former name of [settings.Listener].
//
// Deprecated: Use [settings.Listener].
type Listener = settings.Listener

// Secret is the former name of [settings.Secret].
//
// Deprecated: Use [settings.Secret].
type Secret = settings.Secret

// CertificateFiles is the former name of [settings.CertificateFiles].
//
// Deprecated: Use [settings.CertificateFiles].
type CertificateFiles = settings.CertificateFiles

// Certificates is the former name of [settings.Certificates].
//
// Deprecated: Use [settings.Certificates].
type Certificates = settings.Certificates

// SettingError is the former name of [settings.Error].
//
// Deprecated: Use [settings.Error].
type SettingError = settings.Error

// Serve is the former name of [settings.Serve].
//
// Deprecated: Use [settings.Serve].
const Serve = settings.Serve

// ShowHelp is the former name of [settings.ShowHelp].
//
// Deprecated: Use [settings.ShowHelp].
const ShowHelp = settings.ShowHelp

// ShowVersion is the former name of [settings.ShowVersion].
//
// Deprecated: Use [settings.ShowVersion].
const ShowVersion = settings.ShowVersion

// CheckConfig is the former name of [settings.CheckConfig].
//
// Deprecated: Use [settings.CheckConfig].
const CheckConfig = settings.CheckConfig

// ExitFailure is the former name of [settings.ExitFailure].
//
// Deprecated: Use [settings.ExitFailure].
const ExitFailure = settings.ExitFailure

// ExitSetting is the former name of [settings.ExitSetting].
//
// Deprecated: Use [settings.ExitSetting].
const ExitSetting = settings.ExitSetting

// Load is the former name of [settings.Load].
//
// Deprecated: Use [settings.Load].
func Load(args, environ []string) (Settings, []string, error) { return settings.Load(args, environ) }

// Help is the former name of [settings.Help].
//
// Deprecated: Use [settings.Help].
func Help() string { return settings.Help() }

// Version is the former name of [settings.Version].
//
// Deprecated: Use [settings.Version].
func Version() (version, commit string) { return settings.Version() }

// ExitCode is the former name of [settings.ExitCode].
//
// Deprecated: Use [settings.ExitCode].
func ExitCode(err error) int { return settings.ExitCode(err) }

// NewSecret is the former name of [settings.NewSecret].
//
// Deprecated: Use [settings.NewSecret].
func NewSecret(text string) Secret { return settings.NewSecret(text) }

// NewCertificates is the former name of [settings.NewCertificates].
//
// Deprecated: Use [settings.NewCertificates].
func NewCertificates(f CertificateFiles, log *slog.Logger) (*Certificates, error) {
	return settings.NewCertificates(f, log)
}

// Admin is the former name of [admin.Pages].
//
// Deprecated: Use [admin.Pages].
type Admin = admin.Pages

// Snapshot is the former name of [admin.Numbers].
//
// Deprecated: Use [admin.Numbers].
type Snapshot = admin.Numbers

// Source is the former name of [admin.Source].
//
// Deprecated: Use [admin.Source].
type Source = admin.Source

// StatusPage is the former name of [admin.StatusPage].
//
// Deprecated: Use [admin.StatusPage].
type StatusPage = admin.StatusPage

// StatusBusyShare is the former name of [admin.StatusBusyShare].
//
// Deprecated: Use [admin.StatusBusyShare].
type StatusBusyShare = admin.StatusBusyShare

// StatusInFlight is the former name of [admin.StatusInFlight].
//
// Deprecated: Use [admin.StatusInFlight].
type StatusInFlight = admin.StatusInFlight

// StatusTotals is the former name of [admin.StatusTotals].
//
// Deprecated: Use [admin.StatusTotals].
type StatusTotals = admin.StatusTotals

// ListenAdmin is the former name of [admin.Listen].
//
// Deprecated: Use [admin.Listen].
func ListenAdmin(addr string) (*Admin, error) { return admin.Listen(addr) }

// GraceReason is the former name of [admin.GraceReason].
//
// Deprecated: Use [admin.GraceReason].
func GraceReason(left time.Duration) string { return admin.GraceReason(left) }

// Snapshot is the former name of [Server.Numbers].
//
// Deprecated: Use [Server.Numbers].
func (s *Server) Snapshot() Snapshot { return s.Numbers() }
