package main

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/client/reservation"
)

func (c command) number(option string) int {
	n, _ := strconv.Atoi(c.options[option])
	return n
}

// lists parses an option such as a1,a2/b1,b2.
func (c command) lists(option string) (lists [][]string) {
	if c.options[option] == "" {
		return nil
	}
	for list := range strings.SplitSeq(c.options[option], "/") {
		lists = append(lists, splitKeys(list))
	}
	return lists
}

func (d *driver) makeMap(c command) {
	d.seats = c.keys()
	for i := range c.number("seats") {
		d.seats = append(d.seats, "seat-"+strconv.Itoa(i))
	}
	d.seatMap = d.client.SeatMap(d.seats)
}

func (d *driver) pickRequest(c command) reservation.PickRequest {
	rows := c.lists("rows")
	if length := c.number("row_length"); length > 0 {
		rows = slices.Collect(slices.Chunk(d.seats, length))
	}
	sold := func(context.Context) ([]string, error) { return c.list("sold"), nil }
	return reservation.PickRequest{Count: c.number("count"), Rows: rows, Sold: sold, Lease: c.seconds("lease")}
}
