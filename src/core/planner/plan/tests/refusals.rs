//! Tests of changes that must be refused or must wait.

use super::*;

#[test]
fn removal_that_loses_quorum_needs_the_flag() {
    let mut model = Model::new(3, &[2]);
    let refused = walk(
        &mut model,
        &Goal::Remove {
            id: 1,
            even_if_quorum_is_lost: false,
        },
        &[],
    )
    .unwrap_err();
    assert_eq!(
        refused.to_string(),
        "removing m1 (1) would lose the quorum: now voters 3, quorum 2, healthy 2; then voters \
         2, quorum 2, healthy 1"
    );
    assert_eq!(model.members.len(), 3);
    walk(
        &mut model,
        &Goal::Remove {
            id: 1,
            even_if_quorum_is_lost: true,
        },
        &[],
    )
    .unwrap();
    assert_eq!(model.members.len(), 2);
    let last = walk(
        &mut Model::new(1, &[]),
        &Goal::Remove {
            id: 1,
            even_if_quorum_is_lost: false,
        },
        &[],
    )
    .unwrap_err();
    assert!(matches!(last, Obstacle::LastVoter { .. }), "{last}");
}

#[test]
fn replacing_unknown_member_is_refused() {
    let view = Model::new(3, &[]).view();
    let refused = resume_replacement(&view, "m9", new_member(NEW_URL), false).unwrap_err();
    assert_eq!(
        refused.to_string(),
        "no member has the id or name m9, and none has the peer URLs http://new:1 of the new \
         one; the members are m1 (1), m2 (2), m3 (3)"
    );
}

#[test]
fn replacement_that_loses_quorum_is_refused_at_once() {
    // Another member is down, and the new member wants the peer URLs of a healthy one.
    let mut model = Model::new(3, &[2]);
    let goal = Goal::Replace {
        old: 1,
        new: new_member("http://h1:1"),
    };
    assert!(matches!(
        walk(&mut model, &goal, &[]),
        Err(Obstacle::QuorumLost { .. })
    ));
    assert_eq!(model.members.len(), 3);
}

#[test]
fn names_and_peer_urls_in_use_are_refused() {
    let mut model = Model::new(3, &[]);
    let view = model.view();
    let add = |name: &str, urls: &[&str]| {
        let peer_urls = urls.iter().map(|&url| url.to_owned()).collect();
        plan(
            &view,
            &Goal::Add(NewMember {
                name: name.to_owned(),
                peer_urls,
                votes: true,
                kind: MemberKind::Full,
            }),
            true,
        )
    };
    assert_eq!(add("m1", &["http://h1:1"]), Ok(Step::Done));
    assert!(matches!(
        add("m1", &[NEW_URL]),
        Err(Obstacle::NameTaken { id: 1, .. })
    ));
    assert!(matches!(
        add("new", &["http://h1:1"]),
        Err(Obstacle::OtherName { .. })
    ));
    assert!(matches!(
        add("new", &["http://h1:1", NEW_URL]),
        Err(Obstacle::UrlTaken { .. })
    ));
}

#[test]
fn permanent_learner_is_not_promoted() {
    let mut model = Model::new(3, &[]);
    let goal = Goal::Add(NewMember {
        votes: false,
        ..new_member(NEW_URL)
    });
    let steps = walk(&mut model, &goal, &[]).unwrap();
    assert!(
        !steps.iter().any(|step| matches!(step, Step::Promote(_))),
        "{steps:?}"
    );
    assert!(
        steps
            .iter()
            .any(|step| matches!(step, Step::AwaitCatchUp { .. })),
        "{steps:?}"
    );
    assert_eq!(
        model
            .members
            .last()
            .map(|member| (member.is_learner, member.applied > 4_000)),
        Some((true, true))
    );
}

#[test]
fn promotion_waits_for_healthy_voters() {
    let mut model = Model::new(3, &[]);
    let goal = Goal::Add(new_member(NEW_URL));
    model.take(Step::AddLearner, Some(&new_member(NEW_URL)));
    for _ in 0..4 {
        model.pass_time(Some(&new_member(NEW_URL)));
    }
    let mut view = model.view();
    for at in [0, 1] {
        let Answer::Status(status) = &mut view.members[at].answer else {
            panic!("{view:?}")
        };
        status.read_error = Some("does not serve".to_owned());
    }
    assert_eq!(plan(&view, &goal, true), Ok(Step::AwaitQuorum));
}

#[test]
fn old_member_stays_if_another_learner_may_block_the_new_one() {
    let mut model = Model::new(4, &[1]);
    model.members[1].is_learner = true;
    model.failed_checks = DOWN_AFTER_CHECKS;
    let goal = Goal::Replace {
        old: 1,
        new: NewMember {
            name: "new".into(),
            peer_urls: vec![NEW_URL.into()],
            votes: true,
            kind: MemberKind::Full,
        },
    };
    assert!(matches!(
        plan(&model.view(), &goal, true),
        Err(Obstacle::OtherLearner { .. })
    ));
}

#[test]
fn witness_needs_two_full_voters_and_no_other_witness() {
    let goal = Goal::Add(NewMember {
        name: "new".into(),
        peer_urls: vec![NEW_URL.into()],
        votes: true,
        kind: MemberKind::Witness,
    });
    let step = |mut model: Model| plan(&model.view(), &goal, true);
    assert_eq!(step(Model::new(1, &[])), Err(Obstacle::TooFewFullVoters));
    assert_eq!(step(Model::new(2, &[])), Ok(Step::AddWitness));
    let mut model = Model::new(3, &[]);
    model.members[0].id = MemberKind::Witness.id_from(1);
    assert!(matches!(step(model), Err(Obstacle::SecondWitness { .. })));
}
