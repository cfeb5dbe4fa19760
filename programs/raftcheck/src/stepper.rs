//! `raftcheck step-through`: serves the stepper, a page on which a person makes runs step by step.
//!
//! The page sends the whole run with each request, so the server keeps nothing: a few threads answer
//! whatever comes, in any order. Bodies have a limit, and a request that makes the model panic is
//! answered and nothing more. There is no authentication; [`http`] refuses the pages of other sites.

mod api;
mod http;
mod page;
mod run;

use std::io::Read as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;

use raft_checker::config::Catalog;
use raft_checker::scenario;
use raft_cli::output::Output;
use raft_view::exit_code::Exit;
use tiny_http::{Header, Response, Server};

use crate::args::StepThroughArgs;
use crate::failure::Failure;
use api::Api;
use http::{Answer, MAX_BYTES, Refused, Request};
use page::POLICY;
use run::{Offer, Run};

/// The number of requests that are answered at the same time. One may search for a witness.
const WORKERS: usize = 4;

/// The largest body that is read to its end although it is refused, so that the client sees the answer.
const MAX_BYTES_DISCARDED: usize = 64 * MAX_BYTES;

pub(crate) fn run(folder: Option<&Path>, args: &StepThroughArgs) -> Result<Exit, Failure> {
    let catalog = Catalog::open(folder)?.with_large_clusters();
    let mut starts = Vec::from_iter(named_start(&catalog, args)?);
    starts.extend(if folder.is_some() { Offer::of_catalog(&catalog) } else { Vec::new() });
    starts.extend(Offer::built_in());
    let api = Api::new(starts);
    let failed = |source| Failure::Serve { address: args.address, source };
    let listener = std::net::TcpListener::bind(args.address).map_err(failed)?;
    let address = listener.local_addr().map_err(failed)?;
    let server = Server::from_listener(listener, None);
    let server = server.map_err(|error| failed(std::io::Error::other(error)))?;
    let mut out = Output::stdout();
    writeln!(out, "http://{address}/ (without authentication; stop with Ctrl-C)");
    out.finish()?;
    Err(failed(serve(&server, &api)))
}

/// Returns the trace, the configuration or the scenario that the user has named, if any.
fn named_start(catalog: &Catalog, args: &StepThroughArgs) -> Result<Option<Offer>, Failure> {
    let Some(name) = args.scenario.as_ref().or(args.config.as_ref()) else { return Ok(None) };
    let path = Path::new(name);
    let unusable = |Refused(_, reason)| Failure::unusable(path, &reason);
    let run = if args.scenario.is_some() {
        Run::of_scenario(&scenario::catalog::open(name)?)
    } else if name == "-" || path.exists() && !path.is_dir() {
        let text = raft_cli::text::read(path).map_err(|error| Failure::unusable(path, &error))?;
        Run::of_file(path, &text).map_err(unusable)?
    } else {
        match (catalog.find(name), scenario::catalog::open(name)) {
            (Err(_), Ok(scenario)) => Run::of_scenario(&scenario),
            (config, _) => Run::of_configuration(&config?),
        }
    };
    // The terminal is where the user looks now.
    api::judge(&run).map_err(unusable)?;
    Ok(Some(Offer::of_file(path, run)))
}

/// Answers requests until the server cannot accept any more.
fn serve(server: &Server, api: &Api) -> std::io::Error {
    let work = || {
        loop {
            match server.recv() {
                Ok(request) => answer(api, request),
                Err(error) => {
                    // One worker hears of the failure and wakes the next one.
                    server.unblock();
                    return error;
                }
            }
        }
    };
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..WORKERS).map(|_| scope.spawn(work)).collect();
        let ended = workers.into_iter().filter_map(|worker| worker.join().ok());
        ended.last().unwrap_or_else(|| std::io::Error::other("all worker threads have exited"))
    })
}

fn answer(api: &Api, mut request: tiny_http::Request) {
    if request.body_length().is_some_and(|length| length > MAX_BYTES_DISCARDED) {
        // Tiny-http would allocate the announced length before it discards the body. To forget the
        // request costs one connection.
        std::mem::forget(request);
        return;
    }
    let mut body = Vec::new();
    // The body of a web socket's GET never ends.
    if request.method() == &tiny_http::Method::Post {
        let max = MAX_BYTES as u64 + 1;
        if request.as_reader().take(max).read_to_end(&mut body).is_err() {
            return;
        }
    }
    let header = |name: &'static str| {
        let found = request.headers().iter().find(|header| header.field.equiv(name));
        found.map(|header| header.value.as_str())
    };
    let asked = Request {
        method: request.method().as_str(),
        path: request.url(),
        host: header("Host"),
        origin: header("Origin"),
        body: &body,
    };
    let answer = catch_unwind(AssertUnwindSafe(|| api.answer(&asked)));
    let answer = answer.unwrap_or_else(|_| {
        Answer::error(500, "the model panicked on this run; please report this bug")
    });
    // Somebody who has gone does not need the answer.
    let _ = request.respond(response(answer));
}

fn response(answer: Answer) -> Response<std::io::Cursor<Vec<u8>>> {
    let headers = [
        ("Content-Type", answer.content_type),
        ("Content-Security-Policy", POLICY.as_str()),
        ("X-Content-Type-Options", "nosniff"),
        ("Referrer-Policy", "no-referrer"),
        ("Cache-Control", "no-store"),
    ];
    // The length is known, so no answer is sent in chunks, however long it is.
    let response = Response::from_string(answer.body)
        .with_status_code(answer.status)
        .with_chunked_threshold(usize::MAX);
    headers.into_iter().fold(response, |response, (name, value)| {
        let header = Header::from_bytes(name, value).expect("names and values are plain ASCII");
        response.with_header(header)
    })
}
