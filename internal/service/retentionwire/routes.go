package retentionwire

import "graven/record/retention"

// BindingChange is the body of PUT /retention/VAULT/bindings. With Remove, the binding has only its scope.
type BindingChange struct {
	retention.Binding
	retention.Change
	Remove bool `json:"remove,omitempty"`
}
