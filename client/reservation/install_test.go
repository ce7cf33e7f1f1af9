package reservation

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/ticketing-go/ticketing/bench/daemon"
	"github.com/ticketing-go/ticketing/internal/testkit/slow"
)

const userProgram = `package main

import (
	"context"
	"fmt"
	"os"

	"github.com/ticketing-go/ticketing/client/fence"
	"github.com/ticketing-go/ticketing/client/reservation"
)

func main() {
	c, _ := reservation.New(os.Getenv("ADDRESS"), reservation.Options{Token: os.Getenv("TOKEN")})
	cart, err := c.Get(context.Background(), "cart")
	fmt.Println(fence.Holder(cart).Keys(), err)
}
`

// installScript runs the program twice with an empty module cache: from a local git repository, then from the module archive that
// the first run built. No other source is available, so it also shows that both packages need no dependency.
const installScript = `
module=github.com/ticketing-go/ticketing
export GIT_CONFIG_GLOBAL=$PWD/gitconfig GIT_ALLOW_PROTOCOL=file GOSUMDB=off GOFLAGS="$(go env GOFLAGS) -modcacherw -mod=mod" GOWORK=off
git config --global "url.file://$PWD/repository.insteadOf" https://$module
mkdir -p repository/internal
cp -R "$ROOT/internal/keylimit" "$ROOT/internal/presale" "$ROOT/internal/rawio" repository/internal
cp -R "$ROOT/go.mod" "$ROOT/client" repository
(cd repository && git init -q && git add . && git -c user.name=test -c user.email=test@example.com commit -qm test && git tag v0.0.1)
go mod init example.com/user
go mod edit -require $module@v0.0.1
GOMODCACHE=$PWD/git GOPROXY=off GONOPROXY=$module go run main.go
GOMODCACHE=$PWD/zip GOPROXY=file://$PWD/git/cache/download GONOPROXY=none go run main.go
`

func testInstall(t *testing.T, node *daemon.Process, c *Client) {
	slow.Test(t) // builds a user's module twice
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip("needs git")
	}
	create(t, c, "cart", Request{Keys: []string{"a"}, Lease: 10 * time.Minute}) // outlasts both builds
	root, err := filepath.Abs("../..")
	must(t, err)
	cmd := exec.Command("sh", "-ec", installScript)
	cmd.Dir, cmd.Stderr = t.TempDir(), t.Output()
	cmd.Env = append(cmd.Environ(), "ROOT="+root, "ADDRESS="+node.HTTP, "TOKEN="+node.Token)
	must(t, os.WriteFile(filepath.Join(cmd.Dir, "main.go"), []byte(userProgram), 0o600))
	if out, err := cmd.Output(); err != nil || string(out) != "[a] <nil>\n[a] <nil>\n" {
		t.Errorf("output %q, error %v", out, err)
	}
}
