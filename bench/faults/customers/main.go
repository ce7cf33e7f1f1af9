// Command customers is the shop and its customers, for the tests of deploy/e2e. It runs in a
// container, so that it reaches the members and gates as an application would.
//
//	customers shop                serves a shop on port 8345
//	customers enter URL [COOKIE]  waits at a gate until it is admitted
//	customers join URL            takes a place at a gate, and prints its cookie
//	customers get URL HEADER      sends one request with a header, and accepts any status
//	customers orders URL CODE     orders as a buyer and as staff, and sends a webhook; see sendOrders
//	customers load FLAG...        takes locks and buys until standard input ends; see load
//	customers holds FLAG...       waits for keys over the HTTP API, and counts lost places; see holds
//
// It exits with 1 if a check fails.
package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"time"
)

const (
	shopPage = "the shop"

	// patience bounds each wait for something that must happen.
	patience = 3 * time.Minute
)

func main() {
	if err := run(os.Args[1:]); err != nil {
		log.Fatal(err)
	}
}

func run(args []string) error {
	switch {
	case len(args) == 1 && args[0] == "shop":
		shop := http.Server{Addr: ":8345", Handler: http.HandlerFunc(serveShop), ReadHeaderTimeout: patience}
		return shop.ListenAndServe()
	case len(args) >= 2 && args[0] == "enter":
		b := newBuyer(args[1], &http.Transport{})
		b.Cookie = strings.Join(args[2:], "; ")
		return b.enter()
	case len(args) == 2 && args[0] == "join":
		b := newBuyer(args[1], &http.Transport{})
		if err := b.join(); err != nil {
			return err
		}
		fmt.Println(b.Cookie)
		return nil
	case len(args) == 3 && args[0] == "get":
		return get(args[1], args[2])
	case len(args) == 3 && args[0] == "orders":
		return sendOrders(args[1], args[2])
	case len(args) >= 1 && args[0] == "load":
		return load(args[1:])
	case len(args) >= 1 && args[0] == "holds":
		return holds(args[1:])
	}
	return errors.New("usage: customers shop | enter URL [COOKIE] | join URL | get URL HEADER | orders URL CODE | load FLAG | holds FLAG")
}

func get(url, header string) error {
	request, err := http.NewRequest(http.MethodGet, url, http.NoBody)
	if err != nil {
		return err
	}
	name, value, _ := strings.Cut(header, ": ")
	request.Header.Set(name, value)
	client := http.Client{Timeout: patience}
	response, err := client.Do(request)
	if err != nil {
		return err
	}
	return response.Body.Close()
}

func serveShop(w http.ResponseWriter, r *http.Request) {
	_, _ = io.Copy(io.Discard, r.Body)
	_, _ = io.WriteString(w, shopPage)
}

// await repeats an attempt until it succeeds, and returns its last error after patience.
func await(attempt func() error) error {
	deadline := time.Now().Add(patience)
	for {
		err := attempt()
		if err == nil || time.Now().After(deadline) {
			return err
		}
		time.Sleep(200 * time.Millisecond)
	}
}
