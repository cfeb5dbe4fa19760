import Cluster.NotVacuous
import Cluster.Theorem
