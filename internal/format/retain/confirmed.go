package retain

import "strconv"

// ConfirmedPrefix begins the keys in the system space that confirm the holds after a restore. They are no facts: no rule
// of the log depends on them, so they need no feature.
const ConfirmedPrefix = "holds-confirmed/"

// ConfirmedKey returns the key that confirms the holds of an epoch. Its value is a [Note].
func ConfirmedKey(epoch uint64) string { return ConfirmedPrefix + strconv.FormatUint(epoch, 10) }
