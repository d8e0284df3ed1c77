package record

import "time"

// Authorship says who wrote a transaction, when and why.
type Authorship struct {
	Actor  string    // empty if the record names none
	Time   time.Time // by the log's clock
	Reason string    // empty if none was given; a merged write can have two, which are joined by "; "
	// ReasonMissing says why a reason that the record has cannot be shown: "erased", "lost" if its data key was written off,
	// or "unreadable" if the reader lacks the right or the key, or the value is too long for a reason. Otherwise it is empty.
	ReasonMissing string
	// ClaimedActor is the person for whom Actor says it acts, or empty. That Actor made the claim is verified, but nobody has
	// authenticated the person. Show it beside Actor, and never in its place.
	ClaimedActor string
	// ClaimedActorMissing is to ClaimedActor what ReasonMissing is to Reason.
	ClaimedActorMissing string
}
