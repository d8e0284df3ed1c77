package graven

import "context"

// OldestRelease says how far back the program that serves a store can be rolled. It does not cover backups and proofs.
type OldestRelease struct {
	// Release is the oldest one that can use all of the store, such as "0.2.0". For data that this program does not
	// know, it is "newer than" and this program's release.
	Release string `json:"release"`
	// Because names the features that earlier releases lack, with their vaults.
	Because []string `json:"because,omitempty"`
	// Unchecked names what was not read and may need a later release, such as a vault that cannot be opened.
	Unchecked []string `json:"unchecked,omitempty"`
}

// OldestRelease opens every vault, and reads its policy, grants and SQL definitions. While another process writes to
// the store, it sees what that process has published.
func (s *Store) OldestRelease(ctx context.Context) (OldestRelease, error) {
	o, err := s.engine().OldestRelease(ctx, false)
	return OldestRelease(o), err
}

// Raised returns a sentence for the operator if the vault needs a later release in this view than in an earlier one.
// Otherwise it returns "". Both views must come from [Vault.View]; earlier is nil if the vault did not exist.
func (w *View) Raised(earlier *View) string { return w.engine().Raised(earlier.engine()) }

// Supported returns [ErrUnsupported] if a newer release has given the vault a policy or SQL tables that this program
// cannot use.
func (w *View) Supported() error { return w.engine().Supported() }
