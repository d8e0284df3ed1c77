package check

const MaxValueAhead = maxValueAhead
