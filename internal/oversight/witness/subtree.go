package witness

import (
	"errors"
	"fmt"
	"net/http"

	"graven/internal/format/merkle"
	"graven/internal/format/proof"
	"graven/internal/wire/tlog"
)

// SignSubtree takes the body of sign-subtree and returns the lines of the cosignatures. It looks at
// nothing but the request: what a cosigner has signed is of the one history that it knows, and so is each
// subtree of it. Each ML-DSA-44 key signs that has signed the checkpoint; others cannot sign subtrees.
// Errors are a [*Refusal].
func SignSubtree(body []byte, cosigners []*proof.Cosigner, known func(origin string) bool) (lines []byte, err error) {
	refuse := func(status int, err error) ([]byte, error) { return nil, &Refusal{Status: status, Err: err} }
	s, err := tlog.ParseSubtree(body)
	if err != nil {
		return refuse(http.StatusBadRequest, err)
	}
	head, _, err := proof.ParseAnyCheckpoint(s.Note)
	if err != nil {
		return refuse(http.StatusBadRequest, err)
	}
	if !known(head.Origin) {
		return refuse(http.StatusNotFound, fmt.Errorf("the log %.300q is not known here", head.Origin))
	}
	var signers []*proof.Cosigner
	for _, c := range cosigners {
		if _, _, err := proof.OpenAnyCosigned(s.Note, c.Key()); err == nil && c.Type() == proof.TypeMLDSA44 {
			signers = append(signers, c)
		}
	}
	if len(signers) == 0 {
		return refuse(http.StatusForbidden, fmt.Errorf("no ML-DSA-44 key here has cosigned the checkpoint of %q at size %d", head.Origin, head.Size))
	}
	if err := merkle.VerifySubtree(s.Start, s.End, head.Size, s.Root, head.Root, s.Path); errors.Is(err, merkle.ErrRange) {
		return refuse(http.StatusBadRequest, err)
	} else if err != nil {
		return refuse(http.StatusUnprocessableEntity, err)
	}
	for _, c := range signers {
		sig, err := c.SignSubtree(s.Start, proof.Checkpoint{Origin: head.Origin, Size: s.End, Root: s.Root})
		if err != nil {
			return nil, err
		}
		lines = append(lines, sig.Line()...)
	}
	return lines, nil
}
