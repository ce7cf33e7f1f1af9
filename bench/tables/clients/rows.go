package main

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
)

// storage is where both servers keep their state.
type storage int

const (
	inMemory storage = iota
	onDisk
	viaFollower // of three members in memory; Redis is still one server
	storages
)

func (s storage) String() string {
	return [...]string{"In memory", "With a data directory", "Through a follower"}[s]
}

type column struct {
	id, title string
	operation string
	callers   int
}

var columns = slices.Concat(lockColumns, seatColumns)

var lockColumns = []column{
	{"1", "hold, 1 caller", turn.Hold, 1},
	{"64", "hold, 64 callers", turn.Hold, 64},
	{"hot", "hot key", turn.Hot, 8},
	{"cart", "cart", turn.Cart, 1},
	{"permit", "permit", turn.Permit, 1},
}

const mostSeats = 30_000 // of a map

var seatColumns = []column{
	{"map-300", "map of 300", turn.SeatMap + "300", 1},
	{"map-2500", "map of 2,500", turn.SeatMap + "2500", 1},
	{"map-30000", "map of 30,000", turn.SeatMap + strconv.Itoa(mostSeats), 1},
	{"pick-1", "pick, 1 caller", turn.Pick, 1},
	{"pick-64", "pick, 64 callers", turn.Pick, 64},
}

// row is one of our clients and its peer.
type row struct {
	id, title    string
	command      []string // of the driver, without its argument; nil: PHP-FPM
	ours, theirs string   // the driver's arguments
	warmUpShare  float64  // of --warm-up, for a runtime that compiles what has run often
	lockProtocol bool     // instead of HTTP
	tls          bool
	holdsOnly    bool
}

// scripts/bench-clients puts these programs on PATH, and sets CLASSPATH, NODE_PATH, PYTHONPATH and RUBYLIB.
var (
	node   = []string{"node", "bench/tables/clients/drivers/driver.mjs"}
	python = []string{"python", "-B", "bench/tables/clients/drivers/driver.py"}
	ruby   = []string{"ruby", "bench/tables/clients/drivers/driver.rb"}
	java   = []string{"java", "-Dslf4j.internal.verbosity=ERROR", "Driver"}
	golang = []string{"clientdriver"}
)

var rows = []row{
	{id: "node", title: "Node.js ÷ redis-semaphore", command: node, ours: "http", theirs: "redis", warmUpShare: 0.2},
	{id: "php", title: "PHP-FPM ÷ Symfony Lock", ours: "http", theirs: "connect"},
	{id: "php-persistent", title: "PHP-FPM ÷ Symfony Lock, persistent", ours: "http", theirs: "pconnect", holdsOnly: true},
	{id: "php-tls", title: "PHP-FPM, TLS ÷ Symfony Lock", ours: "http", theirs: "connect", tls: true},
	{id: "php-tls-persistent", title: "PHP-FPM, TLS ÷ Symfony Lock, persistent", ours: "http", theirs: "pconnect", tls: true, holdsOnly: true},
	{id: "python", title: "Python ÷ redis-py", command: python, ours: "http", theirs: "redis"},
	{id: "asyncio", title: "Python, asyncio ÷ redis-py, asyncio", command: python, ours: "http-asyncio", theirs: "redis-asyncio", holdsOnly: true},
	{id: "java", title: "Java ÷ Redisson", command: java, ours: "http", theirs: "redis", warmUpShare: 1},
	{id: "ruby", title: "Ruby ÷ redis-rb", command: ruby, ours: "http", theirs: "redis"},
	{id: "go", title: "Go ÷ bsm/redislock", command: golang, ours: "http", theirs: "redis"},
	{id: "ruby-protocol", title: "Ruby, lock protocol ÷ redis-rb", command: ruby, ours: "protocol", theirs: "redis", lockProtocol: true, holdsOnly: true},
	{id: "go-protocol", title: "Go, lock protocol ÷ bsm/redislock", command: golang, ours: "protocol", theirs: "redis", lockProtocol: true, holdsOnly: true},
}

// among returns those of the columns that the row has.
func (r row) among(columns []column) []column {
	return slices.DeleteFunc(slices.Clone(columns), func(c column) bool {
		isHold := c.operation == turn.Hold || c.operation == turn.Hot
		return (r.holdsOnly && !isHold) || (r.tls && slices.Contains(seatColumns, c))
	})
}

type identified interface{ identifier() string }

func (r row) identifier() string    { return r.id }
func (c column) identifier() string { return c.id }

// ids returns the list that chooses all.
func ids[T identified](all []T) string {
	var names []string
	for _, one := range all {
		names = append(names, one.identifier())
	}
	return strings.Join(names, ",")
}

// choose returns the rows or columns that a list with commas names. The list may be empty.
func choose[T identified](all []T, list string) ([]T, error) {
	var chosen []T
	for id := range strings.FieldsFuncSeq(list, func(r rune) bool { return r == ',' }) {
		i := slices.IndexFunc(all, func(one T) bool { return one.identifier() == id })
		if i < 0 {
			return nil, fmt.Errorf("%q is none of %s", id, ids(all))
		}
		chosen = append(chosen, all[i])
	}
	return chosen, nil
}
