//! The ATTESTs of one sequence, and the certificate that they make.

use crate::context::Context;
use crate::outbox::Outbox;
use crate::{Attestation, Certificate, Digest, ReplicaId, Sequence};

#[derive(Debug, Default)]
pub(super) struct Cosigners {
    /// One of a member, in the order in which they came.
    attests: Vec<Attest>,
    certificate: Option<Certificate>,
}

#[derive(Debug)]
struct Attest {
    by: ReplicaId,
    says: Attestation,
    /// It came on its sender's link, so its cosignature matters only in a certificate.
    checked: bool,
}

impl Cosigners {
    pub(super) fn add(&mut self, cx: &Context, by: ReplicaId, says: Attestation, out: &mut Outbox) {
        match self.of(by) {
            None => self.attests.push(Attest {
                by,
                says,
                checked: by == cx.own(),
            }),
            Some(first) if (first.size, first.root) == (says.size, says.root) => {}
            Some(_) => out.equivocated(by, says.sequence, "ATTEST"),
        }
    }

    pub(super) fn of(&self, member: ReplicaId) -> Option<Attestation> {
        self.attests
            .iter()
            .find(|it| it.by == member)
            .map(|it| it.says)
    }

    /// Takes a checked certificate that others made.
    pub(super) fn learn(&mut self, certificate: Certificate) {
        self.certificate = Some(certificate);
    }

    /// The certificate of a tree, with no more cosignatures checked than it takes.
    pub(super) fn certify(
        &mut self,
        cx: &Context,
        sequence: Sequence,
        (size, root): (u64, Digest),
        out: &mut Outbox,
    ) -> Option<&Certificate> {
        let (agrees, needed) = (
            |it: &&Attest| (it.says.size, it.says.root) == (size, root),
            cx.members.cosigners(),
        );
        while self.certificate.is_none() && self.attests.iter().filter(agrees).count() >= needed {
            let checked = self.attests.iter().filter(agrees).filter(|it| it.checked);
            if checked.clone().count() >= needed {
                let mut cosignatures: Vec<_> =
                    checked.map(|it| (it.by, it.says.cosignature)).collect();
                cosignatures.sort_by_key(|(by, _)| *by);
                self.learn(Certificate {
                    sequence,
                    size,
                    root,
                    cosignatures,
                });
            } else {
                let next = self
                    .attests
                    .iter()
                    .position(|it| agrees(&it) && !it.checked)?;
                self.check(cx, next, out);
            }
        }
        self.certificate
            .as_ref()
            .filter(|it| (it.size, it.root) == (size, root))
    }

    fn check(&mut self, cx: &Context, place: usize, out: &mut Outbox) {
        let Attest { by, says, .. } = self.attests[place];
        match cx
            .members
            .check_cosignature(by, says.size, &says.root, &says.cosignature)
        {
            Ok(()) => self.attests[place].checked = true,
            Err(why) => out.reject(self.attests.remove(place).by, why, "ATTEST"),
        }
    }
}
