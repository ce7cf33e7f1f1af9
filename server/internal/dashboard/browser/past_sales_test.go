package browser

import (
	"fmt"
	"net/http"
	"testing"
)

func TestTheNextSaleComesBeforePastOnes(t *testing.T) {
	node := start(t, 1).Nodes[0]
	for week := range 30 {
		name := fmt.Sprintf("concert-%02d", week)
		setSemaphore(t, node, name, `{"capacity":500}`)
		if _, err := node.Semaphore(http.MethodPost, name+"/close", `{}`); err != nil {
			t.Fatal(err)
		}
	}
	setSemaphore(t, node, "permits", `{"capacity":8}`)
	setSemaphore(t, node, "gala-in-autumn", `{"capacity":500,"open_at":"+900h"}`)
	setSemaphore(t, node, "gala-in-spring", `{"capacity":500,"open_at":"+10m"}`)
	p := openPage(t, "http://"+node.Admin+"/")
	p.Look(1280, 1300, "light")
	p.Text("#sale-name", "^gala-in-spring$")
	p.Text("#semaphores ul", `^gala-in-autumn.*gala-in-spring.*permits.*concert-00`)
	p.Shoot("past-sales")
}

func TestASaleIsChosenOnAPhoneInTokyo(t *testing.T) {
	node := start(t, 1).Nodes[0]
	setSemaphore(t, node, "door", `{"capacity":5}`)
	setSemaphore(t, node, "gala", `{"capacity":5,"rate":"5/s","open_at":"2099-01-10T01:00:00Z"}`)
	p := openPage(t, "http://"+node.Admin+"/#sale=door")
	p.Command("Emulation.setTimezoneOverride", map[string]any{"timezoneId": "Asia/Tokyo"})
	p.Ask("/refresh", map[string]any{}, nil)
	p.Look(390, 844, "light")
	p.Text("#marks", `Set gala: capacity 5, rate 5/s, opening .*2099.* 10:00 GMT\+9`)
	p.Text("#semaphores li:nth-child(2)", "^gala")
	p.Click("#semaphores li:nth-child(2) button")
	p.Text("#sale-name", "^gala$")
	p.Await("document.querySelector('#controls').getBoundingClientRect().top > 0")
}
