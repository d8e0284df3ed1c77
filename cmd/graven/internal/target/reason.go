package target

import (
	"fmt"

	"graven/internal/client"
	"graven/internal/format/authorship"
	"graven/internal/format/proof"
	"graven/internal/format/record"
)

// maxOpsForReason is the most ops that are downloaded only to look for a reason.
const maxOpsForReason = 64

// LacksReason reports whether the proof of a wide transaction's last op shows that it has no reason. That saves
// downloading the ops from a server.
func LacksReason(v View, seq uint64, tx *record.Tx) bool {
	w, remote := v.(*remoteView)
	if !remote || tx.Wide == nil || tx.Wide.Count <= maxOpsForReason {
		return false
	}
	p, err := w.Client.Prove(w.ctx, fmt.Sprintf(`op:{"seq":%d,"op":%d}`, seq, tx.Wide.Count-1), client.ProveOptions{})
	if err != nil {
		return false
	}
	last, ok := p.Claim().(proof.OpProven)
	return ok && authorship.EndsWithoutReason(&last.Op)
}
