package sync

import "time"

// Late adds to the duration of a timer in the copy of a solution. "At once" and "never" stay as they are.
func Late(duration, by time.Duration) time.Duration {
	if duration <= 0 {
		return duration
	}
	return max(duration, duration+by)
}
