//! Operations that fail, and the stop of a server that cannot go on.

use raft_driver::Role;

use crate::node::Node;

impl Node {
    /// Tries an operation, and returns whether it fails.
    pub(crate) fn fails(&mut self, operation: &str) -> bool {
        if self.switches.errors && !self.told.fallible.iter().any(|it| it == operation) {
            self.told.fallible.push(operation.to_owned());
        }
        self.errors.present.take_if(|it| it == operation).is_some()
    }

    pub(crate) fn stop(&mut self) {
        self.errors.stop = Some((self.disk.clone(), self.out.clone(), self.told.clone()));
    }

    /// Ends an input. A server that has stopped in it keeps only its disk.
    pub(crate) fn carry_out_stop(&mut self) {
        if let Some((disk, out, told)) = self.errors.stop.take() {
            let earlier_disks = std::mem::take(&mut self.earlier_disks);
            let node = Node::boot(self.id, self.switches, disk);
            *self = Node { role: Role::Stopped, out, told, earlier_disks, ..node };
        }
    }
}
