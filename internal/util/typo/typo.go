// Package typo measures how far a word is from the name that may have been meant.
package typo

// Distance counts the insertions, deletions, substitutions and swaps of adjacent bytes that turn
// a into b (the optimal string alignment distance). Cobra's own measure counts a swap as two edits,
// and a limit of two would make most three-letter commands suggestions for each other.
func Distance(a, b string) int {
	d := make([][]int, len(a)+1)
	for i := range d {
		d[i] = make([]int, len(b)+1)
		for j := range d[i] {
			if i == 0 || j == 0 {
				d[i][j] = i + j
				continue
			}
			substitution := d[i-1][j-1]
			if a[i-1] != b[j-1] {
				substitution++
			}
			d[i][j] = min(substitution, d[i-1][j]+1, d[i][j-1]+1)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				d[i][j] = min(d[i][j], d[i-2][j-2]+1)
			}
		}
	}
	return d[len(a)][len(b)]
}
