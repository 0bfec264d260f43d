//! The `Dispatcher` trait, with which an application routes its own request enum to handlers that check the caller's
//! permissions.

use async_trait::async_trait;

use super::Permissions;

/// Handles requests of type `T`.
///
/// The derives [`Actionable`](derive@super::Actionable), for an enum of requests, and `Dispatcher` check the
/// permissions and then call the request's handler.
#[async_trait]
pub trait Dispatcher<T>: Send + Sync {
    /// The response type.
    type Result;

    /// Handles `request` for a caller with these `permissions`.
    async fn dispatch(&self, permissions: &Permissions, request: T) -> Self::Result;
}
