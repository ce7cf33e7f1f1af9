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
