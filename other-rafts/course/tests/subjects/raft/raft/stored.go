package raft

import "encoding/binary"

type stored struct {
	Term, Vote, Base int
	Log              []Entry
}

func encode(s stored) (data []byte) {
	numbers := []any{s.Term, s.Vote, s.Base, s.Log[0].Term}
	for _, entry := range s.Log[1:] {
		numbers = append(numbers, entry.Term, entry.Command)
	}
	for _, number := range numbers {
		n, ok := number.(int)
		if !ok || n != int(int16(n)) {
			panic("this is a subject for the tests of raftcheck, and no solution of the lab")
		}
		data = binary.BigEndian.AppendUint16(data, uint16(n))
	}
	return data
}

func decode(data []byte) stored {
	next := func() int {
		n := int16(binary.BigEndian.Uint16(data))
		data = data[2:]
		return int(n)
	}
	s := stored{next(), next(), next(), []Entry{{Term: next()}}}
	for len(data) > 0 {
		s.Log = append(s.Log, Entry{next(), next()})
	}
	return s
}
