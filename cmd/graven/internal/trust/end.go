package trust

import (
	"fmt"

	"graven/cmd/graven/internal/cli"
	"graven/internal/format/ending"
	"graven/internal/format/proof"
)

// explainEnd says that a proof shows the closing or the removal of a vault, and adds that to out, the JSON of the answer.
// It returns nothing for other claims.
func explainEnd(claim proof.Claim, out map[string]any) []string {
	c, ok := claim.(proof.OpProven)
	if !ok {
		return nil
	}
	if successor, is := ending.Closes(&c.Op); is {
		out["closed"], out["successor"] = c.Seq, successor
		return []string{cli.ClosingText(c.Seq, successor)}
	}
	if closed, is := ending.Removes(&c.Op); is {
		out["closed"], out["removed"] = closed, c.Seq
		return []string{fmt.Sprintf("closed at record %d, removed at record %d", closed, c.Seq)}
	}
	return nil
}
