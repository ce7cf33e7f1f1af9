package recovery

import (
	"fmt"
	"io"
	"time"

	"github.com/ticketing-go/ticketing/internal/autotoken"
	"github.com/ticketing-go/ticketing/internal/store"
)

const tokensReport = "This node has PERSIST=tokens, so it stores no queue. It had issued no token above %d, and no lease longer than %v was running.\n"

// standaloneFlags completes the command for a standalone node.
const standaloneFlags = "--first-token auto --grace SECONDS"

// recoverTokens is Run for a standalone node with PERSIST=tokens.
func recoverTokens(cmd command, out, errs io.Writer) error {
	token, lease, err := store.ReadTokenFile(cmd.oldDir)
	if err != nil {
		return err
	}
	if cmd.newDir != "" && cmd.standalone == nil {
		return fmt.Errorf("%s: only PERSIST=all stores the queue. To continue the tokens, add %s", cmd.oldDir, standaloneFlags)
	}
	if cmd.autoToken {
		cmd.standalone.FirstToken, err = clockTokenAbove(token)
		if err != nil {
			return err
		}
	}
	fmt.Fprintf(out, tokensReport, token, lease)
	if cmd.newDir == "" {
		return nil
	}
	err = writeNode(cmd, errs, func() error { return store.RecoverTokenFile(cmd.oldDir, cmd.newDir, *cmd.standalone) })
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "\nThe starting state is in %s. Start the standalone node with it.\n", cmd.newDir)
	return nil
}

// clockTokenAbove returns the first token from the clock for a token file that has reserved up to that token.
func clockTokenAbove(reserved uint64) (uint64, error) {
	autotoken.Outwait(reserved)
	first, err := autotoken.At(time.Now())
	if err != nil {
		return 0, err
	}
	return first, autotoken.CheckState(first, reserved, time.Time{})
}
