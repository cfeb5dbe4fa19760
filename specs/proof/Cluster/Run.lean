import Cluster.Host

/-! # A run of a cluster of hosts -/

namespace Core

/-- There is a host for every natural number. All begin empty (1). -/
structure Cluster where
  hosts : NodeId → Host := fun _ => {}
  network : List Envelope := []

def Cluster.next (c : Cluster) (data : Data) (n : NodeId) (event : Event) : Cluster where
  hosts m := if m = n then (c.hosts n).next data n event else c.hosts m
  network := c.network ++ (c.hosts n).leaving event

/-- An endless run. At time `i`, `event i` happens at `server i`. -/
structure Run where
  founders : Ids
  data : Data
  cluster : Nat → Cluster
  server : Nat → NodeId
  event : Nat → Event
  noSnapshot : data Snapshot.none.handle = []
  starts : cluster 0 = {}
  allowed : ∀ i, ((cluster i).hosts (server i)).Allows ⟨founders, data, i, (cluster i).network⟩ (server i) (event i)
  goesOn : ∀ i, cluster (i + 1) = (cluster i).next data (server i) (event i)

end Core
