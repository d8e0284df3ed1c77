package filetree

// emptyLines is a writer that counts them. In a shared batch of events, each is an erased event.
type emptyLines struct {
	count  int
	inLine bool
}

func (e *emptyLines) Write(p []byte) (int, error) {
	for _, c := range p {
		if c == '\n' && !e.inLine {
			e.count++
		}
		e.inLine = c != '\n'
	}
	return len(p), nil
}
