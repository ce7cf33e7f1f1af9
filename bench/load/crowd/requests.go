package crowd

import (
	"compress/gzip"
	"context"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/ticketing-go/ticketing/internal/visitor"
)

// The headers of Chromium, whose number and length are part of what a request costs a gate. Only
// gzip is accepted, because a front proxy may compress with anything that is.
var (
	commonHeader = http.Header{
		"Accept-Encoding":    {"gzip"},
		"Accept-Language":    {"en-US,en;q=0.9"},
		"Connection":         {"keep-alive"},
		"Sec-Ch-Ua":          {`"Chromium";v="156", "Not?A_Brand";v="24"`},
		"Sec-Ch-Ua-Mobile":   {"?0"},
		"Sec-Ch-Ua-Platform": {`"Linux"`},
	}
	navigationHeader = http.Header{
		"Accept": {"text/html,application/xhtml+xml,application/xml;q=0.9,image/avif,image/webp,image/apng,*/*;q=0.8," +
			"application/signed-exchange;v=b3;q=0.7"},
		"Sec-Fetch-Dest":            {"document"},
		"Sec-Fetch-Mode":            {"navigate"},
		"Sec-Fetch-Site":            {"none"},
		"Sec-Fetch-User":            {"?1"},
		"Upgrade-Insecure-Requests": {"1"},
	}
	fetchHeader = http.Header{
		"Accept":         {"*/*"},
		"Sec-Fetch-Dest": {"empty"},
		"Sec-Fetch-Mode": {"cors"},
		"Sec-Fetch-Site": {"same-origin"},
	}
)

// newRequest returns a navigation (GET) or a script's fetch (POST).
func (b *Browsers) newRequest(ctx context.Context, buyer int, method string, target *url.URL, form string) (*http.Request, error) {
	request, err := http.NewRequestWithContext(ctx, method, target.String(), strings.NewReader(form))
	if err != nil {
		return nil, err
	}
	header := request.Header
	maps.Copy(header, commonHeader)
	header.Set("User-Agent", agentPrefix+strconv.Itoa(buyer))
	header.Set("X-Forwarded-For", b.address(buyer).String())
	if method == http.MethodPost {
		origin := target.Scheme + "://" + target.Host
		maps.Copy(header, fetchHeader)
		header.Set("Origin", origin)
		header.Set("Referer", origin+b.Pages[0].RequestURI())
	} else {
		maps.Copy(header, navigationHeader)
	}
	if form != "" {
		header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	if b.kept != nil {
		// A proxy may close an idle connection just as it is used. This key, which is not sent, makes
		// net/http repeat even a POST then, as a browser does.
		header["Idempotency-Key"] = nil
	}
	maps.Copy(header, b.Header)
	return request, nil
}

// decompressed returns the response without its gzip encoding. A broken body becomes empty.
func decompressed(response visitor.Response) visitor.Response {
	if response.Header.Get("Content-Encoding") != "gzip" {
		return response
	}
	var body strings.Builder
	reader, err := gzip.NewReader(strings.NewReader(response.Body))
	if err == nil {
		_, err = io.Copy(&body, io.LimitReader(reader, maxResponseBytes))
	}
	response.Body = ""
	if err == nil {
		response.Body = body.String()
	}
	return response
}
