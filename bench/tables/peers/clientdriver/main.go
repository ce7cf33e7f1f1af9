// Command clientdriver is the Go driver of bench/tables/clients, whose package turn describes its input and output. It is in this module
// because it imports a client of Redis.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
)

var (
	errSeatMap = errors.New("the seat map is wrong")

	token  = os.Getenv("TICKETING_CLIENT_TOKEN")
	cart   = turn.Keys("cart", turn.CartSeats)
	seats  = turn.Keys("map", turn.MapSeats)
	origin = time.Now()
)

// library has the operations of one client, which all callers share. The lock protocol has only hold.
type library struct {
	hold   func(ctx context.Context, key string, work func()) error
	cart   func(ctx context.Context) error
	permit func(ctx context.Context) error
	held   func(ctx context.Context) (int, error) // builds the seat map, and counts its held seats
}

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
	}
	held, err := l.held(ctx)
	if err == nil && held != turn.MapSeats/2 {
		return nil, errSeatMap
	}
	return nil, err
}

func now() float64 { return time.Since(origin).Seconds() }
