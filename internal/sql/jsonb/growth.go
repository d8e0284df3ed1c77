package jsonb

import "graven/internal/sql/sqlstate"

// CheckGrowth refuses a document or an array that takes far more bytes than its input. Only exponents can cause that:
// 1e100000 has 100,001 digits. Any number of values in the range of a double fit.
func CheckGrowth(size, input int) error {
	const multiple, free = 64, 4 << 20
	if (size-free)/multiple > input {
		return sqlstate.New(sqlstate.LimitExceeded, "numbers with large exponents would make the value more than %d times as large as its input", multiple)
	}
	return nil
}
