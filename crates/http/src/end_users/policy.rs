//! The rules for the names, passwords, addresses and permissions of end users.

use std::collections::HashSet;

use bonsaidb_core::access::is_operator;
use bonsaidb_core::admin::ADMIN_DATABASE_NAME;
use bonsaidb_core::connection::{Session, SessionAuthentication};
use bonsaidb_core::permissions::bonsai::{
    BonsaiAction, DatabaseAction, DocumentAction, ServerAction, bonsaidb_resource_name,
    collection_resource_name,
};
use bonsaidb_core::permissions::{Action, Permissions};
use bonsaidb_core::schema::Collection;
use bonsaidb_core::{Error, Result};
use bonsaidb_local::internal::{
    PASSWORD_BYTES_MAX, end_users_resource_name, list_end_users_action,
};

/// Names that suggest authority, or that the first administrator is likely to want.
const RESERVED_NAMES: &str = "admin administrator anonymous help moderator operator postmaster \
                              root security staff support system";
/// Words that begin many leaked passwords.
const COMMON_WORDS: &str = "admin baseball dragon football iloveyou letmein monkey p@ssw0rd \
                            passw0rd password princess qwerty sunshine superman trustno welcome";
/// Runs of keys. A part of one is no password.
const SEQUENCES: &str = "01234567890123456789 09876543210 abcdefghijklmnopqrstuvwxyz \
                         qwertyuiopasdfghjklzxcvbnm 1q2w3e4r5t6y 1qaz2wsx3edc abcd12345";
const SEPARATORS: [char; 3] = ['-', '.', '_'];

pub fn check_name(name: &str) -> Result<()> {
    let is_word =
        |word: &str| !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_alphanumeric());
    if (2..=32).contains(&name.len()) && name.split(SEPARATORS).all(is_word) {
        return Ok(());
    }
    Err(Error::refused(
        "username",
        "must have 2 to 32 letters (a to z) or digits, with single `-`, `.` or `_` between them",
    ))
}

/// Returns a text that is equal for names that look alike, as the skeleton of Unicode TS #39 is. It is stored in an index.
pub fn skeleton(name: &str) -> String {
    let folded = name
        .chars()
        .map(|character| match character.to_ascii_lowercase() {
            '0' => 'o',
            '1' | 'i' => 'l',
            '.' | '_' | ' ' => '-',
            other => other,
        });
    folded
        .collect::<String>()
        .replace('m', "rn")
        .replace('w', "vv")
}

pub fn is_reserved(name_skeleton: &str) -> bool {
    RESERVED_NAMES
        .split(' ')
        .any(|name| skeleton(name) == name_skeleton)
}

/// Checks the length, and refuses the first guesses of an attacker. There are no composition rules (NIST SP 800-63B).
pub fn check_password(password: &str, username: &str, length_min: usize) -> Result<(), String> {
    if password.len() > PASSWORD_BYTES_MAX {
        return Err(format!("may have at most {PASSWORD_BYTES_MAX} bytes"));
    }
    if password.chars().count() < length_min {
        return Err(format!("must have at least {length_min} characters"));
    }
    let (password, username) = (password.to_lowercase(), username.to_lowercase());
    let is_padded = |word| {
        password
            .strip_prefix(word)
            .is_some_and(|rest: &str| rest.len() <= 6 && !rest.contains(char::is_alphabetic))
    };
    if COMMON_WORDS.split(' ').chain([&*username]).any(is_padded)
        || SEQUENCES.contains(&password)
        || password.chars().collect::<HashSet<_>>().len() < 4
    {
        return Err("is too easy to guess: try several unrelated words".to_owned());
    }
    Ok(())
}

/// Accepts one ASCII address, without quotes, comments or routes.
pub fn check_email(email: &str) -> Result<()> {
    let is_dotted = |text: &str, signs: &str| {
        text.split('.').all(|part| {
            !part.is_empty()
                && part
                    .chars()
                    .all(|one| one.is_ascii_alphanumeric() || signs.contains(one))
        })
    };
    let (local, domain) = email.split_once('@').unwrap_or_default();
    if email.len() <= 254
        && local.len() <= 64
        && is_dotted(local, "#$&'*+-=?^_~")
        && is_dotted(domain, "-")
        && domain.contains('.')
    {
        return Ok(());
    }
    Err(Error::refused(
        "email",
        "must be an address such as ada@example.com",
    ))
}

/// Returns a text that is equal for the usual aliases of a mailbox, which share a rate limit.
pub fn mailbox(email: &str) -> String {
    let (local, domain) = email.split_once('@').unwrap_or_default();
    let local = local.split('+').next().unwrap_or_default().replace('.', "");
    format!("{local}@{domain}").to_ascii_lowercase()
}

/// Fails if the permissions of all logged-in users would give any visitor control of accounts or databases.
pub fn check_permissions(permissions: &Permissions, database: &str) -> Result<()> {
    let refuse = |action: &dyn std::fmt::Display| {
        Err(Error::invalid_request(format!(
            "anyone could sign up and get `{action}`: move it from `authenticated_permissions` to \
             a group of staff accounts"
        )))
    };
    let session = Session {
        id: None,
        authentication: SessionAuthentication::None,
        permissions: permissions.clone(),
    };
    if is_operator(&session, database) {
        return refuse(&"Access.Bypass");
    }
    if session.allowed_to(end_users_resource_name(), &list_end_users_action()) {
        return refuse(&list_end_users_action());
    }
    let administration = [
        ServerAction::AssumeIdentity,
        ServerAction::CreateUser,
        ServerAction::DeleteDatabase,
        ServerAction::DeleteUser,
        ServerAction::ModifyUserPermissionGroups,
        ServerAction::ModifyUserRoles,
        ServerAction::SetPassword,
    ];
    let mut administration = administration.into_iter().map(BonsaiAction::Server);
    let users = collection_resource_name(
        ADMIN_DATABASE_NAME,
        &bonsaidb_core::admin::User::collection_name(),
    );
    let documents = [
        DocumentAction::Get,
        DocumentAction::List,
        DocumentAction::Insert,
        DocumentAction::Update,
        DocumentAction::Overwrite,
        DocumentAction::Delete,
    ];
    let mut documents = documents
        .into_iter()
        .map(|action| BonsaiAction::Database(DatabaseAction::Document(action)));
    administration
        .find(|action| permissions.allowed_within(bonsaidb_resource_name(), action))
        .or_else(|| documents.find(|action| session.allowed_to(&users, action)))
        .map_or(Ok(()), |action| refuse(&action.name()))
}
