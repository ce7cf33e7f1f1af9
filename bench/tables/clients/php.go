package main

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
	"github.com/ticketing-go/ticketing/bench/tables/internal/fpm"
)

// website is a driver that requests a page of PHP-FPM for each operation. It has a pool for each number of callers, with a worker for each.
type website struct {
	dir      string
	page     string
	settings []string
	pools    map[int]*fpm.Pool
}

func (s *stage) newWebsite(library string) (*website, error) {
	scheme := "tcp"
	if s.row.tls {
		scheme = "tls"
	}
	settings := append(driverSettings(), "LIBRARY="+library, "REDIS_SCHEME="+scheme, "SSL_CERT_FILE="+s.path(caFile),
		"CACHE_DIR="+s.dir, "PHP_INI_SCAN_DIR="+os.Getenv("PHP_INI_SCAN_DIR"))
	page, err := filepath.Abs("bench/tables/clients/drivers/page.php")
	return &website{s.dir, page, settings, map[int]*fpm.Pool{}}, err
}

func (w *website) take(ctx context.Context, o turn.Order) (turn.Tally, error) {
	pool, err := w.pool(ctx, o.Callers)
	if err != nil {
		return turn.Tally{}, err
	}
	return turn.Run(o, func(caller int) ([]turn.Tenure, error) {
		page, err := pool.Get(ctx, w.page, fmt.Sprintf("operation=%s&caller=%d&address=%s", o.Operation, caller, o.Address))
		if err != nil {
			return nil, err
		}
		tally, err := turn.ParseTally(page)
		return tally.Tenures, err
	})
}

func (w *website) pool(ctx context.Context, workers int) (*fpm.Pool, error) {
	if pool := w.pools[workers]; pool != nil {
		return pool, nil
	}
	dir, err := os.MkdirTemp(w.dir, "fpm")
	if err != nil {
		return nil, err
	}
	pool, err := fpm.Start(context.WithoutCancel(ctx), "php-fpm", dir, workers, w.settings...)
	if err != nil {
		return nil, err
	}
	w.pools[workers] = pool
	return pool, nil
}

func (w *website) stop() {
	for _, pool := range w.pools {
		_ = pool.Stop() // it has ended either way
	}
}
