package main

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
)

// sendOrders sends an admitted buyer's order, staff's order and a webhook to the shop of
// deploy/testdata/site. For each, it prints the status, the kind of entry, and the shop's verdict.
func sendOrders(gate, staffCode string) error {
	admitted := newBuyer(gate, &http.Transport{})
	if err := admitted.enter(); err != nil {
		return err
	}
	if err := admitted.report("order"); err != nil {
		return err
	}
	staff := newBuyer(gate, &http.Transport{})
	if _, err := staff.post(".gate/code", url.Values{"code": {staffCode}}); err != nil {
		return err
	}
	if err := staff.report("order"); err != nil {
		return err
	}
	return newBuyer(gate, &http.Transport{}).report("webhook")
}

func (b *buyer) report(path string) error {
	response, err := b.post(path+"?ticketing-check", nil)
	if err != nil {
		return err
	}
	entry, _, _ := strings.Cut(response.Header.Get("Shop-Saw-Entry"), ";")
	fmt.Println(response.Status, entry, response.Header.Get("Ticketing-Verdict"))
	return nil
}
