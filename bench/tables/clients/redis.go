package main

import (
	"bufio"
	"context"
	"crypto/sha1"
	"fmt"
	"net"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/bench/daemon/launch"
	"github.com/ticketing-go/ticketing/bench/tables/clients/turn"
)

// scripts are Redis's carts, picks and permits, the same in every language. Each takes keys and a random owner, and returns 1 if it succeeds.
// A driver finds a script's hash in the environment variable of its name.
var scripts = map[string]string{
	"TAKE_CART": fmt.Sprintf(`
		if redis.call("EXISTS", unpack(KEYS)) > 0 then return 0 end
		for _, key in ipairs(KEYS) do redis.call("SET", key, ARGV[1], "PX", %d) end
		return 1`, turn.Lease.Milliseconds()),
	"RELEASE_CART": `
		for _, owner in ipairs(redis.call("MGET", unpack(KEYS))) do
			if owner ~= ARGV[1] then return 0 end
		end
		redis.call("DEL", unpack(KEYS))
		return 1`,
	// It returns the position of the first key that it has taken, counted from 1. One taken key rules out a whole run, as on our server.
	"PICK": fmt.Sprintf(`
		local size, row = %d, %d
		for last = row, #KEYS, row do
			local first = last - row + 1
			while first + size - 1 <= last do
				local i = first + size - 1
				while i >= first and redis.call("EXISTS", KEYS[i]) == 0 do i = i - 1 end
				if i < first then
					for j = first, first + size - 1 do redis.call("SET", KEYS[j], ARGV[1], "PX", %d) end
					return first
				end
				first = i + 1
			end
		end
		return redis.error_reply("no seats are free")`, turn.CartSeats, turn.RowSeats, turn.Lease.Milliseconds()),
	"TAKE_PERMIT": fmt.Sprintf(`
		local now = tonumber(redis.call("TIME")[1])
		redis.call("ZREMRANGEBYSCORE", KEYS[1], "-inf", now)
		if redis.call("ZCARD", KEYS[1]) >= %d then return 0 end
		return redis.call("ZADD", KEYS[1], now + %.0f, ARGV[1])`, permits, turn.Lease.Seconds()),
	"RELEASE_PERMIT": `return redis.call("ZREM", KEYS[1], ARGV[1])`,
}

// driverSettings returns the environment variables of every driver.
func driverSettings() []string {
	settings := []string{"TICKETING_CLIENT_TOKEN=" + token}
	for name, script := range scripts {
		settings = append(settings, fmt.Sprintf("%s=%x", name, sha1.Sum([]byte(script))))
	}
	return settings
}

// startRedis returns the address of a Redis that has the scripts and the seat map.
func (s *stage) startRedis(ctx context.Context, where storage) (string, error) {
	args := []string{"--dir", s.dir, "--requirepass", token}
	if where == onDisk {
		args = append(args, "--appendonly", "yes", "--appendfsync", "always")
	}
	ports, err := daemon.FreePorts(1)
	if err != nil {
		return "", err
	}
	if s.row.tls {
		args = append(args, "--tls-port", strconv.Itoa(ports[0].Client), "--tls-auth-clients", "no",
			"--tls-cert-file", s.path(certFile), "--tls-key-file", s.path(keyFile))
	}
	redis, err := launch.Redis(ctx, daemon.Options{Bin: "redis-server", Args: args})
	if err != nil {
		return "", err
	}
	s.servers = append(s.servers, redis)

	commands := [][]string{{"AUTH", token}}
	for _, script := range scripts {
		commands = append(commands, []string{"SCRIPT", "LOAD", script})
	}
	fill := []string{"MSET"}
	for _, seat := range heldSeats() {
		fill = append(fill, seat, "buyer")
	}
	err = sendToRedis(redis.Addr, append(commands, fill))
	if s.row.tls {
		return daemon.Loopback(ports[0].Client), err
	}
	return redis.Addr, err
}

// sendToRedis runs commands that return a status, or a string of one line.
func sendToRedis(address string, commands [][]string) error {
	conn, err := net.Dial("tcp", address)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	replies := bufio.NewReader(conn)
	for _, words := range commands {
		request := fmt.Appendf(nil, "*%d\r\n", len(words))
		for _, word := range words {
			request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(word), word)
		}
		if _, err := conn.Write(request); err != nil {
			return err
		}
		reply, err := replies.ReadString('\n')
		if strings.HasPrefix(reply, "$") {
			_, err = replies.ReadString('\n')
		}
		if err != nil {
			return err
		}
		if strings.HasPrefix(reply, "-") {
			return fmt.Errorf("%s failed on Redis: %s", words[0], reply)
		}
	}
	return nil
}
