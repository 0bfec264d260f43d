//! The public types for TLS certificates and private keys.
//!
//! ```
//! use bonsaidb_wire::tls::KeyPair;
//!
//! let pair = KeyPair::new_self_signed("example.com");
//! assert_eq!(pair.end_entity_certificate().domains(), ["example.com"]);
//! ```

mod certificate;
mod chain;
pub mod error;
mod fields;
mod key;
mod pair;

pub use certificate::Certificate;
pub use chain::CertificateChain;
pub use key::PrivateKey;
pub use pair::KeyPair;
