//! Macros that generate tests from the conformance suite's lists of behaviours.

/// Fails unless `$result` is an error of the given pattern.
macro_rules! assert_error {
    ($result:expr, $pattern:pat $(if $guard:expr)? $(,)?) => {
        match $result {
            Err($pattern) $(if $guard)? => {}
            Err(other) => panic!("expected {}, got the error {other:?}", stringify!($pattern)),
            Ok(_) => panic!("expected {}, got a success", stringify!($pattern)),
        }
    };
}

/// Publishes the behaviours of a topic under their names, and as a table of tests. Called with a `$`, since a macro cannot
/// write one itself.
macro_rules! behaviours {
    ($dollar:tt $topic:ident: $($name:ident),* $(,)?) => {
        /// The behaviours of blocking connections.
        #[allow(missing_docs)] // their names say it
        pub mod blocking {
            $(
                pub fn $name<F: $crate::suite::Fixture>(fixture: &F) {
                    super::behaviours::$name(fixture);
                }
            )*
        }

        /// The behaviours of async connections.
        #[allow(missing_docs)] // their names say it
        pub mod asynchronous {
            $(
                pub async fn $name<F: $crate::suite::AsyncFixture>(fixture: &F) {
                    super::behaviours_async::$name(fixture).await;
                }
            )*
        }

        #[doc(hidden)]
        #[macro_export]
        macro_rules! $topic {
            ($dollar how:ident, $dollar fixture:expr) => {
                $crate::behaviour_tests! { $dollar how, $dollar fixture, $topic, $($name)* }
            };
        }
    };
}

/// One test per behaviour of a topic.
#[doc(hidden)]
#[macro_export]
macro_rules! behaviour_tests {
    (blocking, $fixture:expr, $topic:ident, $($name:ident)*) => {
        mod $topic {
            $(
                #[test]
                fn $name() {
                    $crate::suite::$topic::blocking::$name(&$fixture);
                }
            )*
        }
    };
    (blocking_by_topic, $fixture:expr, $topic:ident, $($name:ident)*) => {
        #[test]
        fn $topic() {
            let fixture = $fixture;
            $crate::behaviour_tests! { inline, fixture, $topic, $($name)* }
        }
    };
    (inline, $fixture:expr, $topic:ident, $($name:ident)*) => {
        $(
            println!("behaviour {}", stringify!($name));
            $crate::suite::$topic::blocking::$name(&$fixture);
        )*
    };
    (asynchronous, $fixture:expr, $topic:ident, $($name:ident)*) => {
        mod $topic {
            $(
                #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
                async fn $name() {
                    $crate::suite::$topic::asynchronous::$name(&$fixture).await;
                }
            )*
        }
    };
    (listed, $tests:expr, $topic:ident, $($name:ident)*) => {
        $(
            $tests.push((concat!(stringify!($topic), "::", stringify!($name)), |fixture| {
                Box::pin(async move {
                    $crate::suite::$topic::asynchronous::$name(&fixture).await;
                })
            }));
        )*
    };
}

/// Generates a test for each behaviour of the suite: `conformance!(blocking, crate::Local::in_memory())` or
/// `conformance!(asynchronous, ..)`. Each test evaluates the expression, in a nested module, to create its fixture.
///
/// For a fixture that is expensive to start, `blocking_by_topic` makes one test of each topic. Its behaviours share the fixture, which
/// must be empty again each time it is opened. `inline` runs all behaviours on such a fixture, within the calling test.
///
/// Where there is no test harness, `conformance!(listed, tests)` pushes the name of each test and a function to a list.
/// The function takes a fixture.
#[macro_export]
macro_rules! conformance {
    ($how:ident, $fixture:expr) => {
        $crate::documents! { $how, $fixture }
        $crate::updates! { $how, $fixture }
        $crate::upserts! { $how, $fixture }
        $crate::lists! { $how, $fixture }
        $crate::transactions! { $how, $fixture }
        $crate::transact! { $how, $fixture }
        $crate::versions! { $how, $fixture }
        $crate::ids! { $how, $fixture }
        $crate::key_order! { $how, $fixture }
        $crate::lazy_views! { $how, $fixture }
        $crate::reductions! { $how, $fixture }
        $crate::access_policies! { $how, $fixture }
        $crate::failing_views! { $how, $fixture }
        $crate::eager_views! { $how, $fixture }
        $crate::unique_views! { $how, $fixture }
        $crate::constraints! { $how, $fixture }
        $crate::streaming! { $how, $fixture }
        $crate::query_options! { $how, $fixture }
        $crate::find! { $how, $fixture }
        $crate::search! { $how, $fixture }
        $crate::transaction_log! { $how, $fixture }
        $crate::change_feed! { $how, $fixture }
        $crate::live_queries! { $how, $fixture }
        $crate::key_value! { $how, $fixture }
        $crate::pubsub! { $how, $fixture }
        $crate::files! { $how, $fixture }
        $crate::storage! { $how, $fixture }
        $crate::admin! { $how, $fixture }
        $crate::permissions! { $how, $fixture }
        $crate::logins! { $how, $fixture }
        $crate::permission_matrix! { $how, $fixture }
    };
}

/// Generates a fixed sample of [`conformance!`](crate::conformance), with the same arguments. It is for connections
/// that differ from a fully tested one only in their transport or medium. It covers nearly every topic, and large
/// values, errors, streams, concurrency, sessions and server push.
#[macro_export]
macro_rules! sample {
    ($how:ident, $fixture:expr) => {
        $crate::sample! { $how, $fixture,
            documents: pushed_documents_are_read_back documents_may_be_empty_or_large;
            updates: concurrent_modifications_lose_no_update;
            upserts: a_get_or_insert_returns_the_stored_document;
            transactions: a_conflict_carries_the_stored_header many_operations_fit
                compaction_keeps_everything;
            transact: a_phantom_causes_another_attempt a_write_beside_a_closure_is_refused
                a_closure_without_writes_runs_once_on_one_snapshot;
            versions: a_migration_converts_each_document_once;
            ids: concurrent_pushes_never_share_an_id;
            key_order: tuples;
            lazy_views: queries_with_documents_hold_each_document_once;
            reductions: grouped_reduce_returns_a_value_per_key;
            access_policies: update_after_returns_the_stale_index;
            failing_views: a_panicking_map_fails_its_calls_only;
            eager_views: writes_are_visible_without_an_index_update;
            unique_views: a_violation_names_both_headers;
            streaming: a_stream_does_not_see_later_writes a_stream_borrows_nothing;
            search: pages_come_from_one_snapshot a_live_search_follows_writes;
            transaction_log: changes_are_recorded_in_order;
            change_feed: changes_come_once_and_in_order;
            live_queries: a_live_count_follows_concurrent_writers;
            key_value: keys_may_have_half_a_mebibyte documents_and_kv_entries_change_atomically;
            pubsub: messages_come_in_the_order_of_their_publisher
                a_subscriber_ends_with_its_session;
            files: any_part_of_a_file_can_be_read;
            storage: a_deleted_database_is_gone;
            admin: identities_are_assumed;
            permissions: the_storage_of_a_restricted_database_is_restricted;
            logins: a_password_authenticates_a_user a_token_authenticates_its_identity;
        }
    };
    ($how:ident, $fixture:expr, $($topic:ident: $($name:ident)*;)*) => {
        $($crate::behaviour_tests! { $how, $fixture, $topic, $($name)* })*
    };
}

/// Generates the tests of durability across reopening. It takes the arguments of [`conformance!`](crate::conformance).
#[macro_export]
macro_rules! durability {
    ($how:ident, $fixture:expr) => {
        $crate::reopening! { $how, $fixture }
    };
}
