package wasmopt

import "slices"

// region is a segment, a loop or the whole function. Within a region, jumps go to a later part, or
// to the start of an enclosing loop.
type region struct {
	head    int       // the segment at which jumps enter it
	parts   []*region // nil for a segment
	resumes []int     // the segments in it at which the runtime may resume
}

// jumps returns the segments that each segment can jump to.
func (f *function) jumps() [][]int {
	jumps := make([][]int, len(f.segments))
	for s, seg := range f.segments {
		for _, i := range seg.code {
			if i.op == opJump {
				jumps[s] = append(jumps[s], int(i.n))
			}
		}
	}
	return jumps
}

// resumePoints returns the segments, other than the first, at which the runtime may resume the function.
func (f *function) resumePoints() (points []int) {
	for s, seg := range f.segments {
		if s > 0 && seg.resumes && seg.code[0].op != opUnreachable {
			points = append(points, s)
		}
	}
	return points
}

// reachable returns the given segments and all that they lead to, in order.
func reachable(jumps [][]int, from []int) (segments []int) {
	seen := make([]bool, len(jumps))
	for todo := slices.Clone(from); len(todo) > 0; todo = todo[1:] {
		if s := todo[0]; !seen[s] {
			seen[s], segments, todo = true, append(segments, s), append(todo, jumps[s]...)
		}
	}
	slices.Sort(segments)
	return segments
}

// regions finds the loops of the function, if it is entered at its start or at one of the points.
func (f *function) regions(points []int) (whole *region, ok bool) {
	jumps := f.jumps()
	whole = &region{}
	if whole.parts, ok = nest(jumps, reachable(jumps, append([]int{0}, points...)), 0); ok {
		whole.findResumes(points)
	}
	return whole, ok
}

func (r *region) findResumes(points []int) {
	if r.parts == nil && slices.Contains(points, r.head) {
		r.resumes = []int{r.head}
	}
	for _, part := range r.parts {
		part.findResumes(points)
		r.resumes = append(r.resumes, part.resumes...)
	}
}

// nest divides segments into parts, in topological order. It ignores jumps to head, which continue
// the enclosing loop. It fails if a loop can be entered at two segments, which takes a goto.
func nest(jumps [][]int, segments []int, head int) (parts []*region, ok bool) {
	components, componentOf := stronglyConnected(jumps, segments, head)
	entries := make([][]int, len(components))
	for _, s := range segments {
		for _, to := range jumps[s] {
			if c, inside := componentOf[to]; inside && c != componentOf[s] && !slices.Contains(entries[c], to) {
				entries[c] = append(entries[c], to)
			}
		}
	}
	for c, members := range slices.Backward(components) {
		part := &region{head: members[0]}
		if len(members) > 1 || part.head != head && slices.Contains(jumps[part.head], part.head) {
			if len(entries[c]) != 1 {
				return nil, false
			}
			part.head = entries[c][0]
			if part.parts, ok = nest(jumps, members, part.head); !ok {
				return nil, false
			}
		}
		parts = append(parts, part)
	}
	return parts, true
}

// stronglyConnected is Tarjan's algorithm on the given segments, without the jumps to head.
// A component comes after all that it jumps to, and that of head comes last.
func stronglyConnected(jumps [][]int, segments []int, head int) (components [][]int, componentOf map[int]int) {
	componentOf = map[int]int{}
	number := map[int]int{} // in the order of the visits, from 1; 0 for a segment that was not visited yet
	for _, s := range segments {
		number[s] = 0
	}
	var stack []int
	visits := 0
	var visit func(s int) (lowest int)
	visit = func(s int) int {
		visits++
		number[s] = visits
		lowest, below := visits, len(stack)
		stack = append(stack, s)
		for _, to := range slices.Backward(jumps[s]) {
			n, inside := number[to]
			if _, done := componentOf[to]; !inside || done || to == head {
				continue
			}
			if n == 0 {
				n = visit(to)
			}
			lowest = min(lowest, n)
		}
		if lowest == number[s] {
			for _, member := range stack[below:] {
				componentOf[member] = len(components)
			}
			components, stack = append(components, slices.Clone(stack[below:])), stack[:below]
		}
		return lowest
	}
	for _, s := range slices.Backward(segments) {
		if number[s] == 0 && s != head {
			visit(s)
		}
	}
	visit(head)
	return components, componentOf
}
