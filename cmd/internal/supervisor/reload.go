package supervisor

import (
	"context"
	"os"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/internal/input"
	"github.com/ticketing-go/ticketing/internal/pause"
)

// filePoll is how often the token files and the CA file are read.
const filePoll = time.Second

// watchFiles applies changes of the token files and the CA file, until ctx ends. Stop does not wait
// for that, because a file system may hang.
func (s *Supervisor) watchFiles(ctx context.Context) {
	go s.watch(ctx, s.cfg.AdminTokenFile, s.reloadAdminToken) // ends with ctx
	if s.own != nil {
		return
	}
	go s.watch(ctx, s.cfg.ClientTokenFile, s.reloadClientToken) // ends with ctx
	if trust := s.trust.Load(); trust != nil && trust.RootCAs != nil {
		go s.watch(ctx, input.Path(s.cfg.TLS), s.reloadCA) // ends with ctx
	}
}

// reloader applies a file, unless it is invalid.
type reloader func(path string) (changed bool, err error)

// watch reloads a file once its content has been the same in two polls, so that it is not read
// while it is being written. The first reload covers a change during the gate's start.
func (s *Supervisor) watch(ctx context.Context, path string, reload reloader) {
	if !canReread(path) {
		return
	}
	previous, isPending := "", true
	for pause.For(filePoll, ctx.Done()) {
		content, _ := os.ReadFile(path) // reload meets any error again
		switch {
		case string(content) != previous:
			previous, isPending = string(content), true
		case isPending:
			isPending = false
			s.apply(path, reload)
		}
	}
}

// canReread rules out pipes, and the names of descriptors, which mean another file in a child process.
func canReread(path string) bool {
	isDescriptor := path == "/dev/stdin" || strings.HasPrefix(path, "/dev/fd/") || strings.HasPrefix(path, "/proc/self/")
	info, err := os.Stat(path)
	return err == nil && info.Mode().IsRegular() && !isDescriptor
}

func (s *Supervisor) apply(path string, reload reloader) {
	changed, err := reload(path)
	if err != nil {
		s.cfg.Log.Error("cannot reload a file; keeping its former content", "error", err)
		return
	}
	if !changed {
		return
	}
	s.cfg.Log.Info("file reloaded", "file", path)
	select {
	case s.reloaded <- struct{}{}:
	default:
	}
}

func (s *Supervisor) reloadToken(t *transport, path string) (changed bool, err error) {
	token, warning, err := input.ReadToken(path)
	if err != nil || token == *t.token.Load() {
		return false, err
	}
	if warning != "" {
		s.cfg.Log.Warn(warning)
	}
	t.token.Store(&token)
	return true, nil
}

func (s *Supervisor) reloadClientToken(path string) (changed bool, err error) {
	return s.reloadToken(s.apiTransport, path)
}

// reloadAdminToken leaves it to the gate's own server to reload the file too.
func (s *Supervisor) reloadAdminToken(path string) (changed bool, err error) {
	return s.reloadToken(s.adminTransport, path)
}

func (s *Supervisor) reloadCA(path string) (changed bool, err error) {
	trust := s.trust.Load().Clone()
	roots, err := input.ReadCertPool(path)
	if err != nil || roots.Equal(trust.RootCAs) {
		return false, err
	}
	trust.RootCAs = roots
	s.trust.Store(trust)
	return true, nil
}

// adminTokenSetting gives a starting server of the gate's own the token's file, which it then
// reloads. A file that has become invalid must not keep it from restarting after a crash.
func (s *Supervisor) adminTokenSetting() (args, env []string) {
	if path := s.cfg.AdminTokenFile; canReread(path) {
		if _, _, err := input.ReadToken(path); err == nil {
			return []string{"--admin-token-file=" + path}, nil
		}
	}
	return nil, []string{"ADMIN_TOKEN=" + *s.adminTransport.token.Load()}
}
