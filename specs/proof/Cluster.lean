import Cluster.DiskExamples
import Cluster.NotVacuous
import Cluster.Theorem
