package main

import rd "raftdriver"

// triggers has the library's followerReplication of each follower, and whether a trigger for it is withheld.
//
// A select with two ready cases decides by chance. So the trigger for a busy goroutine does not wait in its channel,
// beside the order to stop. The goroutine gets it when it has nothing else to do.
type triggers map[any]bool

func (s *server) withholdTriggers() {
	present := triggers{}
	for _, follower := range s.leaderState("replState").Seq2() {
		replication := follower.Interface()
		present[replication] = drain(rd.Field(follower, "triggerCh")) || s.triggers[replication]
	}
	for replication := range s.triggers {
		if _, goesOn := present[replication]; !goesOn {
			drain(rd.Field(replication, "triggerCh"))
			drain(rd.Field(replication, "notifyCh"))
		}
	}
	s.triggers = present
}

// offerTriggers reports whether a goroutine has taken one.
func (s *server) offerTriggers() (isTaken bool) {
	rd.Rest()
	for replication, isWithheld := range s.triggers {
		if isWithheld && wake(rd.Field(replication, "triggerCh")) {
			s.triggers[replication], isTaken = false, true
		}
	}
	return isTaken
}
