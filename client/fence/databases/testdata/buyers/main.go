// Buyers commits fenced transactions on overlapping sets of keys, and prints the number of its sales. It starts when its standard
// input closes. The test builds it with the current fence and with the released one.
//
//	buyers DRIVER SOURCE SEED
package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"
	_ "modernc.org/sqlite"

	"github.com/ticketing-go/ticketing/client/fence"
)

const transactions = 60

var (
	dialects = map[string]*fence.Dialect{"pgx": fence.PostgreSQL, "mysql": fence.MySQL, "sqlite": fence.SQLite}
	keys     = []string{"a", "B", "seat-10", "seat-9", "é", "좌석"}
)

// cart holds the keys with the given indexes, which are also the IDs of their counters.
type cart struct {
	ids   []int
	token uint64
}

func (c cart) Token() uint64            { return c.token }
func (c cart) Remaining() time.Duration { return time.Hour }

func (c cart) Keys() (names []string) {
	for _, id := range c.ids {
		names = append(names, keys[id])
	}
	return names
}

// sell reads each counter and then writes it, so that only the fence prevents a lost update.
func (c cart) sell(tx *sql.Tx) error {
	for _, id := range c.ids {
		var sold, token uint64
		if err := tx.QueryRow(fmt.Sprint("SELECT sold, token FROM counters WHERE id = ", id)).Scan(&sold, &token); err != nil {
			return err
		}
		if token > c.token {
			return fmt.Errorf("token %d has passed after %d", c.token, token)
		}
		if _, err := tx.Exec(fmt.Sprintf("UPDATE counters SET sold = %d, token = %d WHERE id = %d", sold+1, c.token, id)); err != nil {
			return err
		}
	}
	return nil
}

func main() {
	db, err := sql.Open(os.Args[1], os.Args[2])
	must(err)
	dialect := dialects[os.Args[1]]
	seed, err := strconv.ParseUint(os.Args[3], 10, 64)
	must(err)
	random := rand.New(rand.NewPCG(seed, 0))
	must(db.Ping())
	fmt.Println("ready")
	_, err = io.Copy(io.Discard, os.Stdin)
	must(err)

	var sold int
	for done := 0; done < transactions; {
		// The highest token so far may be outdated by the time of the fence, so there are stale, equal and new tokens.
		c := cart{ids: random.Perm(len(keys))[:1+random.IntN(4)]}
		must(db.QueryRow("SELECT max(token) FROM counters").Scan(&c.token))
		c.token += random.Uint64N(3)
		err := dialect.Transact(context.Background(), db, nil, c, c.sell)
		if !errors.Is(err, fence.ErrStale) {
			must(err)
			sold += len(c.ids)
			done++
		}
	}
	fmt.Println(sold)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
