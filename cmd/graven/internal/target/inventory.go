package target

import (
	"context"
	"fmt"
	"strings"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/notice"
	"graven/internal/format/record/retention"
)

// QuickInventory reads the log only if there are unexplained losses to name.
func QuickInventory(ctx context.Context, m retention.Administrator) (*retention.Inventory, error) {
	inv, err := m.Inventory(ctx, false)
	if err != nil || inv.Missing.DataKeys+inv.ErasedLater.DataKeys == 0 {
		return inv, err
	}
	if full, err := m.Inventory(ctx, true); err == nil { // a server may refuse that read, for example without a purpose
		return full, nil
	}
	return inv, ctx.Err()
}

// InventoryLines describes each state that occurs. It is empty for a vault without an encrypted class.
func InventoryLines(inv *retention.Inventory) (lines []string) {
	for _, row := range []struct {
		state retention.KeyState
		words string
	}{
		{retention.KeyReadable, "readable"},
		{retention.KeyLocked, "present, but not tested without the master key"},
		{retention.KeyErased, "erased"},
		{retention.KeyErasedLater, "erased by records that this ledger lacks"},
		{retention.KeyWrittenOff, "lost and written off"},
		{retention.KeyMissing, "MISSING"},
	} {
		c := inv.Of(row.state)
		if c.DataKeys+c.Values == 0 && inv.PseudonymKey != row.state {
			continue
		}
		line := row.words + ": " + cli.CountOf(c.DataKeys, "data key")
		if inv.ValuesCounted {
			line += " with " + cli.CountOf(c.Values, "value")
		}
		if c.First != 0 {
			line += fmt.Sprintf(", first in record %d", c.First)
		}
		line += someNames("classes", c.Classes) + someNames("tables", c.Tables) + someNames("keys", c.Keys)
		if row.state == retention.KeyMissing && inv.PseudonymKey == row.state {
			line += "; also the key for the pseudonyms of data subjects"
		}
		if c.Cause != "" {
			line += "; " + c.Cause
		}
		lines = append(lines, cli.OneLine(line))
	}
	return lines
}

func someNames(label string, names []string) string {
	const shown = 5
	switch {
	case len(names) == 0:
		return ""
	case len(names) > shown:
		return someNames(label, names[:shown]) + " and more"
	}
	return "; " + label + " " + strings.Join(names, ", ")
}

// InventoryAdvice says what to do about the keys of a vault that is not a mirror.
func InventoryAdvice(inv *retention.Inventory, vault string) (advice []notice.Notice) {
	if inv.Incomplete() {
		advice = append(advice, notice.Keyring.Of(`values without their data keys cannot be read: add the newest key backup with "`, notice.Run("graven keyring restore"), `", and keep the old disk if it exists; `,
			notice.Sprintf(`if the keys are lost for good, run "%s" once the vault is writable`, notice.Run("graven keyring write-off --vault %s --reason TEXT", vault))))
	}
	if inv.ErasedLater.DataKeys > 0 {
		advice = append(advice, notice.Keyring.Of(`the keyring is newer than the ledger, so records are lost: look for a newer backup of the ledger; `,
			notice.Sprintf(`otherwise record the erasures with "%s" once the vault is writable`, notice.Run("graven keyring write-off --vault %s --reason TEXT", vault))))
	}
	return advice
}

// TellInventory describes a vault's data keys on standard error. A command that prints JSON adds the inventory there instead.
func TellInventory(a *cli.App, inv *retention.Inventory, vault string, mirror bool) {
	if a.JSON() {
		return
	}
	for _, line := range InventoryLines(inv) {
		a.Talk("vault %s: %s", vault, line)
	}
	if !mirror {
		for _, text := range InventoryAdvice(inv, vault) {
			a.Talk("warning: %s", text)
		}
	}
}
