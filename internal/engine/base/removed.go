package base

// ErrRemoved means that a vault was removed. It also matches [ErrNoVault].
var ErrRemoved error = removedError{}

type removedError struct{}

func (removedError) Error() string { return "the vault was removed" }

func (removedError) Unwrap() error { return ErrNoVault }
