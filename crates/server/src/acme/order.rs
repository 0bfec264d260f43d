//! The ACME flow that obtains one TLS certificate: account creation, domain validation and issuance.

use bonsaidb_core::connection::AsyncConnection;
use bonsaidb_core::internal::boxed;
use bonsaidb_core::schema::{Collection, SerializedCollection};
use bonsaidb_local::AsyncDatabase;
use bonsaidb_wire::tls::{KeyPair, PrivateKey};
use instant_acme::{
    Account, AccountCredentials, AuthorizationStatus, ChallengeType, Identifier, NewAccount,
    NewOrder, Order, OrderStatus, RetryPolicy,
};
use rcgen::{CertificateParams, DistinguishedName};
use serde::{Deserialize, Serialize};

use super::https::Https;
use super::{AcmeConfiguration, challenge};
use crate::certificates::{CertificateSlot, chain_from_pem};
use crate::{Error, Result};

/// The error type for an unknown account. Staging CAs delete accounts from time to time.
const ACCOUNT_UNKNOWN: &str = "urn:ietf:params:acme:error:accountDoesNotExist";

/// An ACME account. It is not `Debug`, since it has a private key.
#[derive(Serialize, Deserialize, Collection)]
#[collection(name = "acme-accounts", authority = "bonsaidb", primary_key = String)]
pub(crate) struct AcmeAccount {
    #[natural_id]
    directory: String,
    credentials: AccountCredentials,
}

/// Orders a certificate for the host `name`, and responds to its validation through `challenge`.
#[boxed]
pub(super) async fn certificate(
    name: &str,
    configuration: &AcmeConfiguration,
    challenge: &CertificateSlot,
    database: &AsyncDatabase,
) -> Result<KeyPair> {
    let account = account(configuration, database).await?;
    let identifiers = [Identifier::Dns(name.to_owned())];
    let order = account.new_order(&NewOrder::new(&identifiers)).await;
    if let Err(instant_acme::Error::Api(problem)) = &order
        && problem.r#type.as_deref() == Some(ACCOUNT_UNKNOWN)
    {
        delete_account(configuration, database).await?;
    }
    let mut order = order.map_err(order_error)?;
    authorize(&mut order, name, challenge).await?;
    finalize(&mut order, name).await
}

/// Returns the account of this server, or makes one.
async fn account(configuration: &AcmeConfiguration, database: &AsyncDatabase) -> Result<Account> {
    let failed = |error| Error::Acme(with_causes(&error));
    let https = Https::new().map_err(|error| Error::Acme(with_causes(&error)))?;
    let builder = Account::builder_with_http(Box::new(https));
    let directory = &configuration.directory;
    if let Some(stored) = AcmeAccount::get_async(directory, database).await? {
        let account = builder.from_credentials(stored.contents.credentials);
        return account.await.map_err(failed);
    }
    let contact = configuration.contact_email.as_deref();
    let contact = contact.map(|address| {
        let scheme = if address.contains(':') { "" } else { "mailto:" };
        format!("{scheme}{address}")
    });
    let contact = contact.as_deref();
    let new = NewAccount {
        contact: contact.as_slice(),
        terms_of_service_agreed: true,
        only_return_existing: false,
    };
    let created = builder.create(&new, directory.clone(), None).await;
    let (account, credentials) = created.map_err(failed)?;
    let stored = AcmeAccount {
        directory: directory.clone(),
        credentials,
    };
    stored.push_into_async(database).await?;
    Ok(account)
}

async fn delete_account(configuration: &AcmeConfiguration, database: &AsyncDatabase) -> Result<()> {
    let accounts = database.collection::<AcmeAccount>();
    if let Some(account) = accounts.get(&configuration.directory).await? {
        accounts.delete(&account).await?;
    }
    Ok(())
}

/// Completes the order's authorizations.
async fn authorize(order: &mut Order, name: &str, challenge: &CertificateSlot) -> Result<()> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization.map_err(order_error)?;
        if authorization.status == AuthorizationStatus::Valid {
            continue; // It is valid from an earlier order.
        }
        let validation = authorization.challenge(ChallengeType::TlsAlpn01);
        let mut validation = validation.ok_or_else(|| {
            Error::AcmeOrder(
                "it does not offer TLS-ALPN-01, the only supported challenge".to_owned(),
            )
        })?;
        let authorization = validation.key_authorization();
        let response = challenge::certificate(name, authorization.digest().as_ref())?;
        challenge.set(Some(response));
        validation.set_ready().await.map_err(order_error)?;
    }
    let status = order.poll_ready(&RetryPolicy::new()).await;
    match status.map_err(order_error)? {
        OrderStatus::Invalid => Err(Error::AcmeOrder(failure_reason(order).await)),
        _ => Ok(()),
    }
}

/// Returns the reason why the validation failed.
async fn failure_reason(order: &mut Order) -> String {
    let mut authorizations = order.authorizations();
    while let Some(Ok(mut authorization)) = authorizations.next().await {
        if let Ok(state) = authorization.refresh().await
            && let Some(problem) = state.challenges.iter().find_map(|one| one.error.as_ref())
        {
            return problem.to_string();
        }
    }
    "no reason was given".to_owned()
}

/// Finalizes the order with a new key, and downloads the certificate.
async fn finalize(order: &mut Order, name: &str) -> Result<KeyPair> {
    let (key, request) =
        signing_request(name).map_err(|error| Error::AcmeOrder(error.to_string()))?;
    order.finalize_csr(&request).await.map_err(order_error)?;
    let chain = order.poll_certificate(&RetryPolicy::new()).await;
    let chain = chain_from_pem(chain.map_err(order_error)?.as_bytes())?;
    KeyPair::from_parts(chain, key).map_err(|_| Error::TlsSigningError)
}

fn signing_request(name: &str) -> Result<(PrivateKey, Vec<u8>), rcgen::Error> {
    let key = rcgen::KeyPair::generate()?;
    let mut parameters = CertificateParams::new([name.to_owned()])?;
    parameters.distinguished_name = DistinguishedName::new();
    let request = parameters.serialize_request(&key)?;
    let key = PrivateKey::unchecked_from_der(key.serialize_der());
    Ok((key, request.der().to_vec()))
}

#[allow(clippy::needless_pass_by_value)] // for `map_err`
fn order_error(error: instant_acme::Error) -> Error {
    Error::AcmeOrder(with_causes(&error))
}

/// Formats an error with its sources, since `client error (Connect)` alone explains nothing.
fn with_causes(error: &dyn std::error::Error) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    let texts: Vec<_> = causes.map(ToString::to_string).collect();
    texts.join(": ")
}
