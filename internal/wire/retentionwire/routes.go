package retentionwire

import (
	"time"

	"graven/internal/format/record/retention"
)

// BindingChange is the body of PUT /retention/VAULT/bindings. With Remove, the binding has only its scope.
type BindingChange struct {
	retention.Binding
	retention.Change
	Remove bool `json:"remove,omitempty"`
	DryRun bool `json:"dryRun,omitempty"`
}

// ApproversChange is the body of PUT /retention/VAULT/approvers.
type ApproversChange struct {
	retention.Approvers
	retention.Change
	Off bool `json:"off,omitempty"`
}

// Approval is the body of PUT /retention/VAULT/approvals.
type Approval struct {
	retention.Action
	retention.Change
	Until    time.Time `json:"until,omitzero"`
	Withdraw bool      `json:"withdraw,omitempty"`
}
