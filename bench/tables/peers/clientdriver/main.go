// Command clientdriver is the Go driver of bench/tables/clients, whose package turn describes its input and output. It is in this module
// because it imports a client of Redis.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
)

var (
	errSeatMap = errors.New("the seat map is wrong")

	token      = os.Getenv("TICKETING_CLIENT_TOKEN")
	cart       = turn.Keys("cart", turn.CartSeats)
	candidates = turn.Candidates()
	rows       = slices.Collect(slices.Chunk(candidates, turn.RowSeats))
	origin     = time.Now()
)

// library has the operations of one client, which all callers share. The lock protocol has only hold.
type library struct {
	hold    func(ctx context.Context, key string, work func()) error
	cart    func(ctx context.Context) error
	permit  func(ctx context.Context) error
	pick    func(ctx context.Context) error
	seatMap func(seats []string) countTaken

	maps map[int]countTaken // by their number of seats; only a lone caller reads them
}

// countTaken reads a seat map.
type countTaken func(ctx context.Context) (int, error)

var connectors = map[string]func(address string) (*library, error){"http": overHTTP, "protocol": overLockProtocol, "redis": onRedis}

func main() {
	if err := serve(connectors[os.Args[1]]); err != nil {
		fmt.Fprintln(os.Stderr, "clientdriver:", err)
		os.Exit(1)
	}
}

func serve(connect func(address string) (*library, error)) error {
	libraries := map[string]*library{}
	orders := bufio.NewScanner(os.Stdin)
	for orders.Scan() {
		order, err := turn.ParseOrder(orders.Text())
		if err != nil {
			return err
		}
		if libraries[order.Address] == nil {
			libraries[order.Address], err = connect(order.Address)
			if err != nil {
				return err
			}
		}
		keys := turn.Keys("seat", order.Callers)
		tally, err := turn.Run(order, func(caller int) ([]turn.Tenure, error) {
			return libraries[order.Address].operate(context.Background(), order.Operation, keys[caller])
		})
		if err != nil {
			return err
		}
		fmt.Println(tally)
	}
	return orders.Err()
}

func (l *library) operate(ctx context.Context, operation, key string) ([]turn.Tenure, error) {
	switch operation {
	case turn.Hold:
		return nil, l.hold(ctx, key, func() {})
	case turn.Hot:
		tenure := turn.Tenure{Called: now()}
		err := l.hold(ctx, "hot", func() {
			tenure.Granted = now()
			time.Sleep(turn.Work)
			tenure.Done = now()
		})
		return []turn.Tenure{tenure}, err
	case turn.Cart:
		return nil, l.cart(ctx)
	case turn.Permit:
		return nil, l.permit(ctx)
	case turn.Pick:
		return nil, l.pick(ctx)
	}
	seats, err := strconv.Atoi(strings.TrimPrefix(operation, turn.SeatMap))
	if err != nil {
		return nil, err
	}
	return nil, l.checkMap(ctx, seats)
}

func (l *library) checkMap(ctx context.Context, seats int) error {
	if l.maps == nil {
		l.maps = map[int]countTaken{}
	}
	if l.maps[seats] == nil {
		l.maps[seats] = l.seatMap(turn.Keys("map", seats))
	}
	taken, err := l.maps[seats](ctx)
	if err == nil && taken != seats/2 {
		return errSeatMap
	}
	return err
}

func now() float64 { return time.Since(origin).Seconds() }
