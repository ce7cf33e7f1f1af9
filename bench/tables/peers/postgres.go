package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/load"
)

// postgres is its advisory locks, which end with their session.
type postgres struct {
	programs   string
	process    process
	prefix     []string          // of each command
	statements map[string]string // that each connection prepares, by name
	helpers    []int             // further processes whose CPU time counts

	mu       sync.Mutex
	backends []int // processes of the connections that are open now
}

func (p *postgres) name() string    { return "PostgreSQL" }
func (p *postgres) version() string { return versionOf(p.programs, filepath.Join(p.bin(), "postgres")) }
func (p *postgres) how() string {
	return "`pg_advisory_lock`, FIFO; held until the session ends: no lease, no fencing token"
}

// nobody is whom the server runs as: it refuses to be root.
const nobody = 65534

// dataPath is where PostgreSQL's programs find their data directory. They inherit it as a
// descriptor, because only root can follow the link to a simulated disk.
const dataPath = "/proc/self/fd/9"

func (p *postgres) start(ctx context.Context, dir string) error {
	p.statements = advisoryStatements
	if err := p.create(ctx, dir, "initdb", "--auth=trust", "--no-sync"); err != nil {
		return err
	}
	return p.serve(ctx, "--max_connections=1200", "--fsync=off")
}

// create fills the empty data directory with one of PostgreSQL's tools.
func (p *postgres) create(ctx context.Context, dir, tool string, args ...string) error {
	p.prefix = []string{"sh", "-c", `cd / && exec "$@" 9<"$0"`, dir}
	if os.Getuid() == 0 {
		id := strconv.Itoa(nobody)
		// A change of user clears the signal for the parent's death.
		p.prefix = append(p.prefix, "setpriv", "--reuid="+id, "--regid="+id, "--clear-groups", "--pdeathsig=QUIT")
		if err := os.Chown(dir, nobody, nobody); err != nil {
			return err
		}
	}
	line := slices.Concat(p.prefix, []string{filepath.Join(p.bin(), tool), "--username=" + pgUser, "--pgdata=" + dataPath}, args)
	if out, err := exec.CommandContext(ctx, line[0], line[1:]...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", tool, err, out)
	}
	return nil
}

// serve starts the server after create, and returns when it answers queries.
func (p *postgres) serve(ctx context.Context, settings ...string) (err error) {
	p.process.Process, err = launch.Server(ctx, func(port int) (daemon.Options, error) {
		args := []string{"-D", dataPath, "-p", strconv.Itoa(port), "--listen_addresses=127.0.0.1", "--unix_socket_directories=",
			"--deadlock_timeout=1min", "--shared_buffers=64MB"}
		return daemon.Options{Prefix: p.prefix, Bin: filepath.Join(p.bin(), "postgres"), Args: append(args, settings...)}, nil
	})
	if err != nil {
		return err
	}
	return await(ctx, func() error {
		_, err := p.query("select 1")
		return err
	})
}

// bin is the folder of its programs.
func (p *postgres) bin() string {
	return filepath.Join(p.programs, "postgres.bin")
}

func (p *postgres) stop() {
	if p.process.Process != nil {
		_ = p.process.Signal(syscall.SIGQUIT) // killed outright it leaves shared memory behind
		select {
		case <-p.process.Exited():
		case <-time.After(5 * time.Second):
		}
	}
	p.process.kill()
}

// cpu is that of the server and its process for each connection.
func (p *postgres) cpu() (time.Duration, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return load.CPUOf(slices.Concat(p.backends, p.helpers, []int{p.process.PID})...)()
}

const pgUser = "peer"

var advisoryStatements = map[string]string{"lock": "select pg_advisory_lock($1)", "unlock": "select pg_advisory_unlock($1)"}

// greet logs in, and prepares the statements.
func (p *postgres) greet(stream net.Conn) error {
	f, err := p.logIn(stream)
	if err != nil {
		return err
	}
	for name, query := range p.statements { // order does not matter
		f.Send(&pgproto3.Parse{Name: name, Query: query})
	}
	f.Send(&pgproto3.Sync{})
	_, err = p.untilReady(f)
	return err
}

func (p *postgres) logIn(stream net.Conn) (*pgproto3.Frontend, error) {
	f := pgproto3.NewFrontend(stream, stream)
	f.Send(&pgproto3.StartupMessage{ProtocolVersion: pgproto3.ProtocolVersionNumber, Parameters: map[string]string{"user": pgUser, "database": "postgres"}})
	_, err := p.untilReady(f)
	return f, err
}

// query runs SQL on a new connection, without waiting for a standby. Each row must be an integer.
func (p *postgres) query(sql string) ([]int, error) {
	stream, err := net.Dial("tcp", p.process.Addr)
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	f, err := p.logIn(stream)
	if err != nil {
		return nil, err
	}
	f.Send(&pgproto3.Query{String: "set synchronous_commit = local; " + sql})
	return p.untilReady(f)
}

func (p *postgres) untilReady(f *pgproto3.Frontend) (rows []int, err error) {
	if err := f.Flush(); err != nil {
		return nil, err
	}
	for {
		message, err := f.Receive()
		if err != nil {
			return nil, err
		}
		switch m := message.(type) {
		case *pgproto3.BackendKeyData:
			p.mu.Lock()
			p.backends = append(p.backends, int(m.ProcessID))
			p.mu.Unlock()
		case *pgproto3.DataRow:
			row, err := strconv.Atoi(string(m.Values[0]))
			if err != nil {
				return nil, err
			}
			rows = append(rows, row)
		case *pgproto3.ErrorResponse:
			return nil, errors.New(m.Message)
		case *pgproto3.ReadyForQuery:
			return rows, nil
		}
	}
}

func (p *postgres) talk(all [][]round, again int, d time.Duration) (load.Result, error) {
	p.backends = nil
	return talk(load.Target{Addr: p.process.Addr, CPU: p.cpu, Greet: p.greet}, len(all), &rounds{of: all, again: again, ends: readyForQuery}, d)
}

func (p *postgres) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	all := make([][]round, conns)
	for conn := range all {
		var lock, unlock []byte
		for i := range depth {
			lock, unlock = execute(lock, "lock", conn*depth+i+1), execute(unlock, "unlock", conn*depth+i+1)
		}
		all[conn] = []round{{synced(lock), 1, depth}, {synced(unlock), 1, 0}}
	}
	return p.talk(all, 0, d)
}

func (p *postgres) handOvers(waiters int, d time.Duration) (load.Result, error) {
	lock := synced(execute(nil, "lock", 0))
	pass := append(synced(execute(nil, "unlock", 0)), lock...)
	all := make([][]round, waiters+1)
	for conn := range all {
		all[conn] = []round{{lock, 1, 1}, {pass, 2, 1}}
	}
	return p.talk(all, 1, d)
}

// execute appends a prepared statement with a number, as text.
func execute(dst []byte, statement string, number int) []byte {
	dst, _ = (&pgproto3.Bind{PreparedStatement: statement, Parameters: [][]byte{strconv.AppendInt(nil, int64(number), 10)}}).Encode(dst) // fails for what is too long
	dst, _ = (&pgproto3.Execute{}).Encode(dst)                                                                                           // likewise
	return dst
}

// synced ends statements that belong together: the server answers all at once, and then is ready for more.
func synced(dst []byte) []byte {
	dst, _ = (&pgproto3.Sync{}).Encode(dst) // never fails
	return dst
}

// readyForQuery finds the end of the answer to what was synced. An UPDATE must have changed a row.
func readyForQuery(buf []byte) (int, error) {
	const head = 5 // kind, and the length without it
	for n := 0; len(buf) >= n+head; {
		kind, size := buf[n], 1+int(binary.BigEndian.Uint32(buf[n+1:]))
		if len(buf) < n+size {
			return 0, nil
		}
		n += size
		switch kind {
		case 'C':
			if string(buf[n-size+head:n]) == "UPDATE 0\x00" {
				return n, errTaken
			}
		case 'E':
			return n, fmt.Errorf("PostgreSQL: %q", buf[n-size+head:n])
		case 'Z':
			return n, nil
		}
	}
	return 0, nil
}
