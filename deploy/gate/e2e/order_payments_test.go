package e2e

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ticketing-go/ticketing/internal/testkit/gatetest"
)

func withCode(sale string) string { return "Ticketing-Entry: admitted; visit=AAAA.s" + sale }

// report calls the manual's function release or confirm for the order of a payment page, and returns its result.
func report(t *testing.T, shop, function, page string) string {
	t.Helper()
	id, isOrder := strings.CutPrefix(page, "/pay/")
	gatetest.Equal(t, page+" is a payment page", isOrder, true)
	provider := gatetest.Browser{T: t, URL: "http://" + shop}
	response := provider.Send(http.MethodPost, "/"+function+"?id="+id)
	gatetest.Equal(t, "the status of "+function, response.Status, http.StatusOK)
	return response.Body
}

func TestOrderChecksOfTheManualReleaseAFailedOrder(t *testing.T) {
	for name, f := range frameworks {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shop := f.start(t)
			session := newSession(t, shop)

			declined := order(t, shop, session, withCode("1"))
			gatetest.Equal(t, "an order beside an unpaid one", order(t, shop, "", withCode("1")), "409")
			report(t, shop, "release", declined)
			second := order(t, shop, session, withCode("1"))
			gatetest.Equal(t, "the declined order returns", second == declined, false)
			report(t, shop, "release", declined)
			gatetest.Equal(t, "an order after a repeated notice", order(t, shop, "", withCode("1")), "409")
			gatetest.Equal(t, "the replaced order is delivered", report(t, shop, "confirm", declined), "false")
			for range 2 {
				gatetest.Equal(t, "the second order is delivered", report(t, shop, "confirm", second), "true")
			}
			report(t, shop, "release", second)
			gatetest.Equal(t, "an order after a late notice of failure", order(t, shop, "", withCode("1")), "409")
			if name == "express" {
				wantRefund(t, shop, declined)
			}

			retried := order(t, shop, "", withCode("2"))
			report(t, shop, "release", retried)
			gatetest.Equal(t, "a failed order is paid later", report(t, shop, "confirm", retried), "true")
			gatetest.Equal(t, "an order after that payment", order(t, shop, "", withCode("2")), "409")

			for range 2 {
				ofStaff := order(t, shop, "", "Ticketing-Entry: staff")
				gatetest.Equal(t, "an order of staff is delivered", report(t, shop, "confirm", ofStaff), "true")
			}
		})
	}
}

// wantRefund sends the webhook of a checkout that has been replaced.
func wantRefund(t *testing.T, shop, page string) {
	t.Helper()
	id := strings.TrimPrefix(page, "/pay/")
	provider := gatetest.Browser{T: t, URL: "http://" + shop}
	gatetest.Equal(t, "the visit that the webhook ends", provider.Send(http.MethodPost, "/paid/"+id).Header.Get("Ticketing-End"), "")
	gatetest.Equal(t, "refunds", provider.Send(http.MethodGet, "/refunds").Body, "["+id+"]")
	gatetest.Equal(t, "sales", provider.Send(http.MethodGet, "/sales").Body, "0")
}

func TestAPresaleOfTheManualSellsOncePerCode(t *testing.T) {
	const code = "7K3M-9QXA-B2CD-W4TZ"
	shop := frameworks["django"].start(t)
	s := startSite(t, balancer, 3, shop, "--codes", write(t, t.TempDir(), "codes.csv", code))
	operate := func(method, path, body string) {
		_, err := s.leader().Semaphore(method, path, body)
		check(t, err)
	}
	orderInNewVisit := func() string {
		member := gatetest.Browser{T: t, URL: "http://" + s.front}
		await(t, "the member's turn", func() bool { return member.SendCode(code).Place().State == "admitted" })
		result := order(t, s.front, member.Cookie)
		env := []string{"TICKETING_ADMIN_TOKEN=" + adminToken}
		output(t, env, program(t, buildCLI), "reservation", "remove", member.Poll().ID, "--admin", s.leader().Admin)
		s.wantRoom(0, 0)
		return result
	}

	report(t, shop, "release", orderInNewVisit())
	gatetest.Equal(t, "the order after a declined card is delivered", report(t, shop, "confirm", orderInNewVisit()), "true")
	gatetest.Equal(t, "another order", orderInNewVisit(), "409")
	s.leader().Kill()
	gatetest.Equal(t, "an order after a failover", orderInNewVisit(), "409")
	operate(http.MethodPatch, "door", `{"open_at": "now"}`)
	gatetest.Equal(t, "an order after a new opening", orderInNewVisit(), "409")
	operate(http.MethodPost, "door/reset", `{"open_at": "now"}`)
	gatetest.Equal(t, "the order of the next sale is delivered", report(t, shop, "confirm", orderInNewVisit()), "true")
}
