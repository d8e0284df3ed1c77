package audit

// Progress says how far a round is. A round first checks the new groups, and then reads values if that was asked for.
type Progress struct {
	URL    string
	Values bool // the round is reading values
	// Done and Total count the records of this part of this round.
	Done, Total uint64
}

// groupsChecked reports the progress of a replay or of transitions.
func (r *round) groupsChecked() {
	r.tell(Progress{URL: r.URL, Done: r.Records, Total: r.Records + r.Size - min(r.Checked, r.Size)})
}

func (r *round) tell(p Progress) {
	if r.o.Progress != nil {
		r.telling.Lock()
		defer r.telling.Unlock()
		r.o.Progress(p)
	}
}
