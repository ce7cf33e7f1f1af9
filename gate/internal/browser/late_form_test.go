package browser

import (
	"net/http"
	"testing"

	"github.com/ticketing-go/ticketing/bench/webdriver"
	"github.com/ticketing-go/ticketing/gate"
)

// TestLateBuyer follows buyers whose visit runs out in the checkout.
func TestLateBuyer(t *testing.T) {
	t.Parallel()
	page := webdriver.Open(t, "about:blank")
	inBothRooms(t, page, "a checkout of several steps", lateInSecondStep)
	inBothRooms(t, page, "a return from the bank", lateFromBank)
	t.Run("a file", func(t *testing.T) { lateUpload(newRoom(t, page)) })
	t.Run("a custom page without the link", func(t *testing.T) {
		r := newRoom(t, page, func(c *gate.Config) { c.Template = `<h1>Number {{.Position}}</h1>{{template "script" .}}` })
		r.Load(r.url + "/.gate/unsent?to=/checkout")
		r.Text("h1", "Number 1")
		r.server.SetSemaphore("door", 1)
		r.Text("h1", "Checkout")
	})
}

func lateInSecondStep(r *room) {
	r.servePage("/address", `<h1>Address</h1><form method="post" action="/review"><button id="review">Review</button></form>`)
	r.servePage("POST /review", `<h1>Review</h1><form method="post" action="/order"><button id="pay">Pay</button></form>`)
	r.routes.HandleFunc("GET /review", func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusMethodNotAllowed) })
	r.enter("/address", "Address")
	r.Click("#review")
	r.Text("h1", "Review")
	r.endVisit()
	r.Click("#pay")
	r.awaitTurn("#position")
	r.Text("h1", "It is your turn")
	r.Click("#next")
	r.Text("h1", "^Shop$")
	r.wantOrders(0)
}

func lateFromBank(r *room) {
	const thanks = "/thanks?order=1&payment=7"
	r.enter("/checkout", "Checkout")
	r.endVisit()
	r.Load(r.url + thanks)
	r.Text("#advice", "your order may be incomplete")
	r.Click("#resume")
	r.awaitTurn("#position")
	r.Text("h1", "Thank you")
	r.awaitRequest(thanks)
}

func lateUpload(r *room) {
	r.servePage("/photo", `<h1>Photo</h1><form method="post" action="/upload" enctype="multipart/form-data">
		<input type="file" name="photo"><button id="send">Send</button></form><script>
		const chosen = new DataTransfer();
		chosen.items.add(new File([new Uint8Array(2e6)], "photo.jpg"));
		document.forms[0].photo.files = chosen.files;
		</script>`)
	r.enter("/photo", "Photo")
	r.endVisit()
	r.setFront(func(w http.ResponseWriter, req *http.Request, gate http.Handler) {
		gate.ServeHTTP(w, req)
		if req.URL.Path == "/upload" && w.Header().Get("Connection") == "close" {
			r.t.Error("the gate has responded before the end of the upload")
		}
	})
	r.Click("#send")
	r.Text("#unsent", "did not reach the shop")
}
