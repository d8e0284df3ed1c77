package block

// background runs one function at a time in another goroutine. After one has failed it runs no more.
// Its methods are for one goroutine, which must call wait at the end.
type background struct {
	result chan error // nil unless a function was started and not waited for
	err    error
}

// busy reports whether a function is still running.
func (b *background) busy() bool { return b.result != nil && len(b.result) == 0 }

// start waits for the previous function and starts f, unless an earlier one failed.
func (b *background) start(f func() error) error {
	if err := b.wait(); err != nil {
		return err
	}
	result := make(chan error, 1)
	b.result = result
	go func() { result <- f() }()
	return nil
}

// wait returns when no function is running, with the first failure.
func (b *background) wait() error {
	if b.result != nil {
		b.err, b.result = <-b.result, nil
	}
	return b.err
}
