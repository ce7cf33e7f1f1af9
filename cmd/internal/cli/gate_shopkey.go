package cli

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"

	"github.com/spf13/cobra"

	"github.com/ticketing-go/ticketing/gate"
	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/input"
)

const shopKeyHelp = `Prints the key with which a shop refuses every order that has not passed the gate (docs/ORDERS.md). Keep it private.

The key follows from the gate's secret, or from the first of two, so all gates of a site have the same.
Give it to the shop as TICKETING_SHOP_KEY with the prefix "try:", which only reports. Remove the prefix once "ticketing gate check"
has found the key right.`

var errNoSecret = errors.New("the gate's secret is neither given nor in --data-dir; use " + gatedir.SecretSources)

func (w *World) shopKeyCommand() *cobra.Command {
	var f gateFlags
	c := &cobra.Command{
		Use: "shop-key", Short: "Print the key with which a shop verifies the gate's requests", Long: shopKeyHelp, Args: cobra.NoArgs,
		Example: "  ticketing gate shop-key --secret-file /etc/ticketing/gate-secret",
		RunE: func(*cobra.Command, []string) error {
			secrets, err := w.findSecrets(&f)
			if errors.Is(err, errNoSecret) && f.dataDir == "" {
				return usage("%v. A gate that has generated its secret keeps it in its --data-dir, by default %s", err, defaultDataDir)
			}
			if err != nil {
				return exit{err, exitUsage}
			}
			_, err = fmt.Fprintln(w.Out, gate.ShopKey(secrets[0]))
			return err
		},
	}
	c.Flags().StringVar(&f.secretFile, "secret-file", "", "`file` with the gate's secret (or TICKETING_GATE_SECRET)")
	c.Flags().StringVar(&f.dataDir, "data-dir", "", "`directory` of a gate that has generated its secret")
	return c
}

// findSecrets returns the secrets that an enforcing gate with these flags would have, but generates none.
func (w *World) findSecrets(f *gateFlags) ([]string, error) {
	list, err := w.secret("--secret-file", f.secretFile, "TICKETING_GATE_SECRET")
	if err == nil && list == "" {
		list, err = w.generatedSecret(f.dataDir)
	}
	if err != nil {
		return nil, err
	}
	secrets := gatedir.SplitSecrets(list)
	if err := gate.CheckSecrets(secrets); err != nil {
		return nil, err
	}
	return secrets, nil
}

// generatedSecret returns the secret in a data directory, unless the gate's last start was given another.
func (w *World) generatedSecret(dataDir string) (string, error) {
	if dataDir == "" {
		return "", errNoSecret
	}
	dir, err := gatedir.Find(dataDir)
	if err != nil {
		return "", fmt.Errorf("--data-dir: %w", err)
	}
	secret, err := w.warned(input.ReadToken(filepath.Join(dir.Path, gatedir.SecretFile)))
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return "", errNoSecret
	case err != nil:
		return "", fmt.Errorf("--data-dir: %w", err)
	case dir.LacksSecret():
		return "", errNoSecret
	}
	return secret, nil
}

// secretsWithoutRoom lets --off and --observe sign. It only warns of a fault, because --off must start in an emergency.
func (w *World) secretsWithoutRoom(f *gateFlags) []string {
	secrets, err := w.findSecrets(f)
	if err != nil {
		w.warnf("this gate cannot sign, so a shop that has a key refuses every order: %v", err)
	}
	return secrets
}

// warnOfReplacedSecret notices a gate that lacks the secret with which its room last ran. Each stage of a rotation keeps that one.
func (w *World) warnOfReplacedSecret(f *gateFlags) {
	if f.dataDir == "" || len(f.config.Secrets) == 0 {
		return
	}
	dir, err := gatedir.Find(f.dataDir)
	if err != nil {
		return
	}
	state, _ := dir.ReadState() // a damaged state has no fingerprint
	isLast := func(secret string) bool { return gatedir.Fingerprint(secret) == state.SecretFingerprint }
	if state.SecretFingerprint != "" && !slices.ContainsFunc(f.config.Secrets, isLast) {
		w.warnf("the room last ran with another secret, so a shop that has the former key refuses every order; " +
			"restore that secret, or give the shop the key from \"ticketing gate shop-key\"")
	}
}
