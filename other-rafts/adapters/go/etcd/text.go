package main

import (
	"encoding/binary"
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"

	rd "raftdriver"
)

var words = map[pb.MessageType]string{
	pb.MsgVote: "vote?", pb.MsgVoteResp: "vote", pb.MsgPreVote: "pre-vote?", pb.MsgPreVoteResp: "pre-vote",
	pb.MsgApp: "append", pb.MsgHeartbeat: "heartbeat", pb.MsgHeartbeatResp: "ack heartbeat",
	pb.MsgSnap: "snapshot", pb.MsgTimeoutNow: "timeout now",
}

// text returns a message in the notation of the checker's tables.
func text(m *pb.Message) string {
	head := fmt.Sprint(words[m.GetType()], " t", m.GetTerm())
	at := rd.Position{Index: m.GetIndex(), Term: m.GetLogTerm()}
	switch m.GetType() {
	case pb.MsgVote, pb.MsgPreVote:
		if len(m.GetContext()) > 0 {
			return fmt.Sprintf("%s log %v transfer", head, at)
		}
		return fmt.Sprintf("%s log %v", head, at)
	case pb.MsgApp:
		return fmt.Sprintf("%s %v+%v c%d", head, at, entryTexts(m.GetEntries()), m.GetCommit())
	case pb.MsgAppResp:
		if m.GetReject() {
			hint := rd.Position{Index: m.GetRejectHint(), Term: m.GetLogTerm()}
			return fmt.Sprintf("no %d, try after %v t%d", m.GetIndex(), hint, m.GetTerm())
		}
		return fmt.Sprintf("ack %d t%d", m.GetIndex(), m.GetTerm())
	case pb.MsgHeartbeat:
		return fmt.Sprint(head, " c", m.GetCommit(), readText(m))
	case pb.MsgHeartbeatResp:
		return head + readText(m)
	case pb.MsgProp:
		return fmt.Sprintf("propose %s", m.GetEntries()[0].GetData())
	case pb.MsgReadIndex:
		return fmt.Sprintf("read? %s of n%d", m.GetEntries()[0].GetData(), m.GetFrom())
	case pb.MsgReadIndexResp:
		return fmt.Sprintf("read %s at %d t%d", m.GetEntries()[0].GetData(), m.GetIndex(), m.GetTerm())
	case pb.MsgTransferLeader:
		return fmt.Sprintf("transfer to n%d t%d", m.GetFrom(), m.GetTerm())
	case pb.MsgSnap:
		return fmt.Sprint(head, " ", end(m.GetSnapshot()))
	}
	if m.GetReject() {
		return "no " + head
	}
	return head
}

// entryTexts writes "{leave}" for the end of a joint configuration that began in an earlier message.
func entryTexts(log []*pb.Entry) []string {
	texts := make([]string, len(log))
	for i, e := range entries(log, rd.Entry{}) {
		if texts[i] = e.String(); e.WhenApplied && len(e.Voters) == 0 {
			texts[i] = fmt.Sprint("{leave}", e.Term)
		}
	}
	return texts
}

// readText says how many reads of its term a leader wants to confirm by a heartbeat.
func readText(m *pb.Message) string {
	if len(m.GetContext()) == 0 {
		return ""
	}
	return fmt.Sprint(" read ", binary.LittleEndian.Uint64(m.GetContext()))
}
