package gate

import (
	"bytes"
	"cmp"
	"net/http"
	"sync"

	"github.com/ticketing-go/ticketing/gate/internal/page"
)

var pageBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func (q *request) writePage(status int, content page.Content) {
	content.Next = localURI(content.Next)
	content.Self = localURI(q.url.RequestURI())
	content.Room = q.entrance.roomName()
	body := pageBuffers.Get().(*bytes.Buffer)
	defer pageBuffers.Put(body)
	body.Reset()
	rendered, err := q.entrance.pages.Render(body, q.r.Header.Get("Accept-Language"), content)
	if err != nil {
		q.writeProblem(http.StatusInternalServerError, content.Place.State, err.Error())
		return
	}
	if rendered.Policy != "" {
		q.w.Header().Set("Content-Security-Policy", rendered.Policy)
	}
	q.w.Header().Set("Content-Language", rendered.Language)
	if status == http.StatusTooManyRequests {
		q.setRetryAfter(cmp.Or(content.Place.PollAfter, retryAfterSeconds))
	}
	q.write(status, content.Place.State, htmlType, body.Bytes())
}

// servePageScript lets browsers keep the script, so that it costs each buyer one request.
func (q *request) servePageScript(script *page.Script) {
	q.w.Header().Set("Cache-Control", "max-age=31536000, immutable")
	q.send(http.StatusOK, "script", scriptType, []byte(script.Source))
}

// serveTexts gives gate.js the page's texts in the buyer's language.
func (q *request) serveTexts() {
	q.allowReading()
	q.writeJSON(http.StatusOK, "texts", q.entrance.pages.Texts(q.r.Header.Get("Accept-Language")))
}
