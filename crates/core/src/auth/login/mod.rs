//! Authentication: credentials, identities and sessions.

mod authentication;
#[cfg(feature = "token-authentication")]
pub(crate) mod challenge;
mod identity;
mod sensitive;
mod session;
pub(crate) mod verifier;

#[cfg(any(feature = "password-hashing", feature = "token-authentication"))]
pub use authentication::Authentication;
pub use authentication::AuthenticationMethod;
#[cfg(feature = "token-authentication")]
pub use authentication::TokenChallengeAlgorithm;
pub use identity::{Identity, IdentityId, IdentityReference};
pub use sensitive::{SensitiveBytes, SensitiveString};
pub use session::{HasSession, Session, SessionAuthentication, SessionId};
