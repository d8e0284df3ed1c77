package client

import "graven/internal/format/proof"

// advance accepts the checkpoints of a chain of consistency proofs that starts at the newest known
// checkpoint, and saves only the last. The callers whose answers are under those checkpoints then
// have nothing left to compare.
//
// It is only a shortcut. A proof that fails or does not continue the chain is ignored, as is a
// failure to save. Each caller then compares its checkpoint in the usual way, and reports the error.
func (m *memory) advance(consistency []string) {
	seen := m.compared.Load() // loaded first: it is replaced when another client's checkpoint is taken from the file
	old, v := m.newest(), m.verifier.Load()
	last := old
	var chain []proof.Checkpoint
	for _, file := range consistency {
		r, err := v.Verify([]byte(file))
		if err != nil {
			continue
		}
		if claim, ok := r.Claim().(proof.Consistent); ok && claim.Size == last.Size && claim.Root == last.Root {
			last = known{r.Checkpoint(), r.Note()}
			chain = append(chain, last.Checkpoint)
		}
	}
	if len(chain) == 0 {
		return
	}
	if done, err := m.keep(last, old); !done || err != nil {
		return
	}
	for _, k := range chain {
		seen.add(k)
	}
}
