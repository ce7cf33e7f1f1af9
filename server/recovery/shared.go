package recovery

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/ticketing-go/ticketing/gate/gatedir"
	"github.com/ticketing-go/ticketing/internal/peers"
)

const (
	sharedNote = "\nA gate shared this directory.\n"

	gateLostWarning = "warning: the gate that shared %s is not recovered: %s\n"
	nodeLostWarning = "warning: the node that shared %s is not recovered. " +
		"To recover both, repeat the command with an empty NEW_DIR and " + standaloneFlags + ".\n"
)

var errNodeLost = errors.New("a node and a gate shared it: to recover both, add " + standaloneFlags + "; for the gate alone, add --accept-loss")

// hasGate reports whether a gate has used the directory at path, alone or beside a node.
func hasGate(path string) bool {
	gate := gatedir.At(path)
	return gate.Exists() || gate.HasServer()
}

// recoverSharingGate follows the recovery of a node, and adds any gate that shared its directory.
// Unless cmd is strict, a failure is only a warning, because the node's state is complete.
func recoverSharingGate(ctx context.Context, cmd command, out, errs io.Writer) error {
	if !hasGate(cmd.oldDir) {
		return nil
	}
	fmt.Fprint(out, sharedNote)
	if cmd.autoToken {
		cmd.standalone = &peers.Terms{FirstToken: cmd.standalone.FirstToken}
	} else {
		cmd.standalone = nil // the terms are the node's
	}
	err := recoverGate(ctx, cmd, addGate, out, errs)
	if err != nil && !cmd.strict && ctx.Err() == nil {
		fmt.Fprintf(errs, gateLostWarning, cmd.oldDir, oneLine(err))
		return nil
	}
	return err
}

// checkSharingGate precedes the writing of a node, so that a refusal to lose the gate leaves NEW_DIR empty.
func checkSharingGate(ctx context.Context, cmd command) error {
	if !cmd.strict || cmd.newDir == "" {
		return nil
	}
	cmd.newDir = ""
	err := recoverSharingGate(ctx, cmd, io.Discard, io.Discard)
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("the gate that shared %s cannot be recovered whole: %w; --accept-loss restores the rest", cmd.oldName, err)
	}
	return err
}

// addGate is writeGate for a NEW_DIR that already has the node's state, and its final owner.
func addGate(cmd command, writeServer func(dir string) error, errs io.Writer) error {
	heir, err := ownerOfPath(cmd.newDir)
	if err != nil {
		return err
	}
	owner{}.take(cmd.newDir, errs) // as in writeGate
	defer heir.take(cmd.newDir, errs)
	return fillGate(gatedir.At(cmd.oldDir), gatedir.At(cmd.newDir), heir, writeServer, errs)
}

// recoverTokenDir is Run for a directory with the token file of a node, and perhaps a gate.
func recoverTokenDir(ctx context.Context, cmd command, out, errs io.Writer) error {
	if gatedir.At(cmd.oldDir).HasServer() && cmd.newDir != "" && cmd.standalone == nil {
		if cmd.strict {
			return fmt.Errorf("%s: %w", cmd.oldName, errNodeLost)
		}
		fmt.Fprintf(errs, nodeLostWarning, cmd.oldDir)
		return recoverOnlyGate(ctx, cmd, out, errs)
	}
	if err := checkSharingGate(ctx, cmd); err != nil {
		return err
	}
	if err := recoverTokens(cmd, out, errs); err != nil {
		return err
	}
	return recoverSharingGate(ctx, cmd, out, errs)
}
