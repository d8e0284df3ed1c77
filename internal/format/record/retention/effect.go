package retention

import "time"

// Effect says what a change of the rules would do to the values that are stored. Each list is sorted by kind and name, and
// a value is in at most one. Values that the change does not bring closer to their destruction are left out.
type Effect struct {
	Seq uint64    `json:"seq"` // the newest record that counts
	Now time.Time `json:"now"` // as in [Overview]
	// Due are the values that a shred or a disposal may destroy at once. One that shares its data key waits for the others.
	Due []PlaceCount `json:"due,omitempty"`
	// Later are those that become due sooner than they would have, once their periods and holds have ended.
	Later []PlaceCount `json:"later,omitempty"`
	// Unkept are those whose period would have ended, but that stay because they are in clear text.
	Unkept []PlaceCount `json:"unkept,omitempty"`
	// Deleted are the current values that the next disposal gives a delete marker; see [PruneRule.ExpireDays].
	Deleted []PlaceCount `json:"deleted,omitempty"`
}
