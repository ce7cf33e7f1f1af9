package reservation

import (
	"context"
	"net/http"
	"net/url"
)

type rollCallBody struct {
	loadBody
	Gate string `json:"gate"`
}

type rollBody struct {
	admissionBody
	Gates []string `json:"gates"`
}

// Gates returns the tags that have been sent to a semaphore in the last 3 s, by which gates compare their secrets. It first adds
// tag, unless that is empty. Servers up to 1.21.0 return ErrInvalid or no tags.
func (c *Client) Gates(ctx context.Context, semaphore, tag string) ([]string, error) {
	if semaphore == "" {
		return nil, errNoName
	}
	var roll rollBody
	post := call{observedAs: opLoad, method: http.MethodPost, path: "/v1/semaphores/" + url.PathEscape(semaphore) + "/load", body: rollCallBody{Gate: tag}}
	_, err := c.do(ctx, post, &roll)
	return roll.Gates, err
}
