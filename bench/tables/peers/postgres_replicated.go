package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/ticketing-go/ticketing/bench/load"
)

// The free space in each page spares updates any change to the index.
const createLeases = `create table leases (key serial primary key, owner int, token bigint default 0, until timestamptz default 'epoch')
	with (fillfactor = 10)`

var leaseStatements = map[string]string{
	"take": `update leases set owner = pg_backend_pid(), token = token + 1, until = clock_timestamp() + '` + leaseMilliseconds + `ms'
		where key = $1 and until < now() returning token`,
	// A release needs no sync: if it is lost, the lease expires.
	"give": `update leases set until = 'epoch' where key = $1 and owner = pg_backend_pid()
		returning set_config('synchronous_commit', 'off', true)`,
	"join": "select pg_advisory_lock($1)",
	// The transaction's lock holds the next waiter back until the release is visible.
	"leave": "select pg_advisory_xact_lock($1), pg_advisory_unlock($1)",
}

// replicatedPostgres keeps a row for each lease, on a primary with two standbys, of which one must
// sync each grant.
type replicatedPostgres struct {
	*postgres             // the primary
	servers   []*postgres // the primary is first
	disks     slowDisks
}

func newReplicatedPostgres(programs string, disks slowDisks) *replicatedPostgres {
	servers := []*postgres{{programs: programs, statements: leaseStatements}, {programs: programs}, {programs: programs}}
	return &replicatedPostgres{postgres: servers[0], servers: servers, disks: disks}
}

func (p *replicatedPostgres) name() string { return "PostgreSQL, 2 standbys" + p.disks.suffix() }

func (p *replicatedPostgres) how() string {
	return "`UPDATE` of a lease row, with `ANY 1` synchronous standby; an advisory lock queues waiters; a release waits for no disk; no failover"
}

func (p *replicatedPostgres) start(ctx context.Context, dir string) error {
	for node := range p.servers {
		if err := p.startNode(ctx, dir, node); err != nil {
			return err
		}
	}
	if _, err := p.query(createLeases); err != nil {
		return err
	}
	if err := await(ctx, p.checkStandbys); err != nil {
		return err
	}
	p.helpers = nil
	for _, server := range p.servers {
		pids, err := server.query("select pid from pg_stat_activity where backend_type <> 'client backend'")
		if err != nil {
			return err
		}
		p.helpers = append(p.helpers, pids...)
	}
	return nil
}

func (p *replicatedPostgres) startNode(ctx context.Context, dir string, node int) error {
	data, err := p.disks.nodeDir(dir, node)
	if err != nil {
		return err
	}
	server := p.servers[node]
	if node == 0 {
		err = server.create(ctx, data, "initdb", "--auth=trust")
	} else {
		err = server.create(ctx, data, "pg_basebackup", "--dbname=postgresql://"+p.process.Addr, "--write-recovery-conf", "--checkpoint=fast")
	}
	if err != nil {
		return err
	}
	return server.serve(ctx, "--synchronous_standby_names=ANY 1 (*)", "--autovacuum=off", "--max_connections=200", "--wal_keep_size=64MB")
}

func (p *replicatedPostgres) checkStandbys() error {
	senders, err := p.query("select pid from pg_stat_replication where sync_state = 'quorum'")
	if want := len(p.servers) - 1; err == nil && len(senders) != want {
		return fmt.Errorf("%d of %d standbys are synchronous", len(senders), want)
	}
	return err
}

func (p *replicatedPostgres) stop() {
	for _, server := range p.servers {
		server.stop()
	}
	p.disks.close()
}

// newKeys adds rows, because the leases of an earlier measurement outlive their connections.
func (p *replicatedPostgres) newKeys(count int) ([]int, error) {
	return p.query(fmt.Sprintf("insert into leases select from generate_series(1, %d) returning key", count))
}

func (p *replicatedPostgres) pairs(conns, depth int, d time.Duration) (load.Result, error) {
	if depth > 1 {
		return load.Result{}, errNot
	}
	keys, err := p.newKeys(conns)
	if err != nil {
		return load.Result{}, err
	}
	all := make([][]round, conns)
	for conn, key := range keys {
		all[conn] = []round{{transaction(key, "take"), 1, 1}, {transaction(key, "give"), 1, 0}}
	}
	return p.talk(all, 0, d)
}

func (p *replicatedPostgres) pipelinedPairs(conns, depth int, d time.Duration) (load.Result, error) {
	keys, err := p.newKeys(conns * depth)
	if err != nil {
		return load.Result{}, err
	}
	var all [][]round
	for own := range slices.Chunk(keys, depth) {
		var take, give []byte
		for _, key := range own {
			take = execute(take, "take", key)
			give = execute(give, "give", key)
		}
		// They are two transactions, because a release turns the wait for a standby off.
		take = synced(take)
		give = synced(give)
		all = append(all, []round{{take, 1, depth}, {append(give, take...), 2, depth}})
	}
	return p.talk(all, 1, d)
}

func (p *replicatedPostgres) handOvers(waiters int, d time.Duration) (load.Result, error) {
	keys, err := p.newKeys(1)
	if err != nil {
		return load.Result{}, err
	}
	lock := transaction(keys[0], "join", "take")
	pass := append(transaction(keys[0], "give", "leave"), lock...)
	all := make([][]round, waiters+1)
	for conn := range all {
		all[conn] = []round{{lock, 1, 1}, {pass, 2, 1}}
	}
	return p.talk(all, 1, d)
}

// transaction returns the request that runs prepared statements for a key, and commits them.
func transaction(key int, statements ...string) (request []byte) {
	for _, statement := range statements {
		request = execute(request, statement, key)
	}
	return synced(request)
}
