/**
 * Connects a Raft in Java to {@code raftcheck hunt} and {@code raftcheck check --driver}.
 *
 * <p>A driver is a program that calls {@link raftdriver.RaftDriver#serve} with a {@link raftdriver.Server}. The
 * server's {@link raftdriver.Host} is its network, its disk, its clock and its executors.
 */
package raftdriver;
