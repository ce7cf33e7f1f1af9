// Command driver runs the Go recipe. See driver_test.go for its protocol.
package main

import (
	"bufio"
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"
	"os"
	"time"

	_ "github.com/go-sql-driver/mysql"
	_ "github.com/jackc/pgx/v5/stdlib"

	"github.com/ticketing-go/ticketing/client/reservation"
	"github.com/ticketing-go/ticketing/examples/recipes/hotrow"
)

func main() {
	kind, port, name := os.Args[2], os.Args[3], os.Args[4]
	driver, source := "pgx", "postgresql://postgres@127.0.0.1:"+port+"/"+name
	if kind == "mariadb" {
		driver, source = "mysql", "root@tcp(127.0.0.1:"+port+")/"+name+"?interpolateParams=true"
	}
	db, err := sql.Open(driver, source)
	check(err)
	db.SetMaxIdleConns(8)
	ticketing, err := reservation.New(os.Args[1], reservation.Options{RetryFor: 2 * time.Second})
	check(err)

	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		var id, mode string
		var quantity, seconds int
		_, err := fmt.Sscan(input.Text(), &id, &mode, &quantity, &seconds)
		check(err)
		if mode == "connections" {
			fmt.Println(id, db.Stats().InUse)
			continue
		}
		sale := hotrow.Sale{Ticketing: ticketing, DB: db, StockID: 1, Wait: time.Duration(seconds) * time.Second, SellInOutage: mode == "lenient"}
		go func() { // ends with its order
			err := sale.Sell(context.Background(), id, quantity)
			switch {
			case errors.Is(err, reservation.ErrIndeterminate):
				fmt.Printf("%s Indeterminate %q\n", id, err)
			case err != nil:
				fmt.Printf("%s %q\n", id, err)
			default:
				fmt.Println(id, "confirmed")
			}
		}()
	}
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
