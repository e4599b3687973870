//! Tests of logins and their tokens.

use super::*;

#[test]
fn tokens_end_with_their_user_a_new_password_and_authentication() {
    let mut world = World::with(&[]);
    for (user, letter) in [("root", 5), ("alice", 6), ("bob", 7)] {
        world.login(user, letter).unwrap();
    }
    assert_eq!(world.store.tokens().len(), 3);
    let change = AuthUserChangePasswordRequest {
        name: "alice".into(),
        ..Default::default()
    };
    world.done(AuthCommand::UserChangePassword(change));
    assert!(
        world.store.tokens().get(&[6; 32]).is_none()
            && world.store.tokens().get(&[7; 32]).is_some()
    );
    world.done(AuthCommand::UserDelete(AuthUserDeleteRequest {
        name: "bob".into(),
    }));
    assert!(world.store.tokens().get(&[7; 32]).is_none());
    world.grant("r", Type::Read, "a", "").unwrap();
    assert_eq!(
        world.store.tokens().len(),
        1,
        "roles have nothing to do with it"
    );
    world.done(AuthCommand::Disable(AuthDisableRequest {}));
    assert!(world.store.tokens().is_empty() && world.restarted().tokens().is_empty());
    assert_eq!(world.login("alice", 9), Err(AuthRefusal::NotEnabled));
}

#[test]
fn a_login_is_refused_if_users_changed_after_the_password_check() {
    let mut world = World::with(&[]);
    let revision = world.store.revision();
    world.grant_role("bob", "r").unwrap();
    let digest = Bytes::copy_from_slice(&[1; 32]);
    let issue = TokenIssue {
        user: "alice".into(),
        digest,
        revision,
        ..Default::default()
    };
    assert_eq!(
        world.as_user("", AuthCommand::TokenIssue(issue)),
        Err(AuthRefusal::OldRevision)
    );
}

#[test]
fn a_renewal_creates_no_token() {
    let mut world = World::with(&[]);
    world.login("alice", 1).unwrap();
    let made = world.store.tokens().get(&[1; 32]).unwrap().clone();
    assert_eq!(made.renewed, made.index);
    let digests = [1, 2]
        .map(|letter| Bytes::copy_from_slice(&[letter; 32]))
        .to_vec();
    world
        .as_user(
            "",
            AuthCommand::TokenRenew(TokenRenewal {
                digests,
                ..Default::default()
            }),
        )
        .unwrap();
    let renewed = world.store.tokens().get(&[1; 32]).unwrap().clone();
    assert_eq!(
        (renewed.index, renewed.renewed),
        (made.index, made.index + 1)
    );
    assert_eq!(world.store.tokens().len(), 1);
    assert_eq!(world.restarted().tokens().get(&[1; 32]), Some(&renewed));
}

#[test]
fn a_login_deletes_expired_tokens_unless_renewed() {
    let mut world = World::with(&[]);
    for letter in 1..=3 {
        world.login("alice", letter).unwrap();
    }
    let second = world.store.tokens().get(&[2; 32]).unwrap().renewed;
    let mut expired = world.store.tokens().renewed_until(second);
    assert_eq!(expired.len(), 2);
    expired.push(ExpiredToken {
        digest: "no digest".into(),
        renewed: 0,
    });
    let digests = vec![Bytes::copy_from_slice(&[2; 32])];
    world
        .as_user(
            "",
            AuthCommand::TokenRenew(TokenRenewal {
                digests,
                ..Default::default()
            }),
        )
        .unwrap();
    let digest = Bytes::copy_from_slice(&[4; 32]);
    let revision = world.store.revision();
    world
        .as_user(
            "",
            AuthCommand::TokenIssue(TokenIssue {
                user: "bob".into(),
                digest,
                revision,
                expired,
            }),
        )
        .unwrap();
    let held = (1..=4).filter(|letter| world.store.tokens().get(&[*letter; 32]).is_some());
    assert_eq!(held.collect::<Vec<u8>>(), [2, 3, 4]);
}

#[test]
fn the_number_of_tokens_of_a_user_is_limited() {
    let mut world = World::with(&[]);
    let revision = world.store.revision();
    for number in 0..TOKENS_OF_USER_MAX as u64 + 10 {
        let mut digest = [0; 32];
        digest[..8].copy_from_slice(&number.to_be_bytes());
        let digest = Bytes::copy_from_slice(&digest);
        let issue = TokenIssue {
            user: "alice".into(),
            digest,
            revision,
            expired: Vec::new(),
        };
        world.as_user("", AuthCommand::TokenIssue(issue)).unwrap();
    }
    assert_eq!(world.store.tokens().len(), TOKENS_OF_USER_MAX);
    assert!(
        world.store.tokens().get(&[0; 32]).is_none(),
        "the oldest one has gone"
    );
}
