package clientsuite

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

func pass(x *exchange) { x.reply(x.forward(x.request.Context())) }

// cut closes the connection without a response.
func cut(x *exchange) {
	x.label("cut")
	panic(http.ErrAbortHandler)
}

// silence never responds.
func silence(x *exchange) {
	x.label("silent")
	<-x.request.Context().Done()
	panic(http.ErrAbortHandler)
}

// afterEffect lets the request take effect, and then applies f in place of its response.
func afterEffect(f fault) fault {
	return func(x *exchange) {
		x.forward(x.proxy.t.Context())
		f(x)
	}
}

// truncate sends half of the response. Unless sized, it has no Content-Length, so only its JSON shows the damage.
func truncate(sized bool) fault {
	return func(x *exchange) {
		r := x.forward(x.request.Context())
		x.label("truncated")
		if x.stream != nil {
			x.stream.truncate()
			return
		}
		conn, _, err := http.NewResponseController(x.w).Hijack()
		if err != nil {
			return
		}
		defer conn.Close()
		length := ""
		if sized {
			length = fmt.Sprintf("Content-Length: %d\r\n", len(r.body))
		}
		fmt.Fprintf(conn, "HTTP/1.1 %d OK\r\nContent-Type: application/json\r\nConnection: close\r\n%s\r\n%s", r.status, length, r.body[:len(r.body)/2])
	}
}

// page responds as a proxy does, without forwarding. header alternates names and values.
func page(status int, body string, header ...string) fault {
	return func(x *exchange) {
		x.label(fmt.Sprint("page ", status))
		for i := 0; i < len(header); i += 2 {
			x.w.Header().Set(header[i], header[i+1])
		}
		x.reply(response{status: status, body: []byte(body)})
	}
}

var badGateway = page(http.StatusBadGateway, "<html>Bad Gateway</html>")

func rateLimit(seconds string) fault {
	return page(http.StatusTooManyRequests, "", "Retry-After", seconds)
}

// delayReply forwards at once and responds late.
func delayReply(d time.Duration) fault {
	return func(x *exchange) {
		r := x.forward(x.request.Context())
		x.label("delayed")
		linger(x.request.Context(), d)
		x.reply(r)
	}
}

// linger returns after d, or when ctx ends.
func linger(ctx context.Context, d time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	<-ctx.Done()
}
