//! A replicated SQLite behind axum, with Raft on the HTTP port. `EMBEDDING.md` shows how to run it.
//!
//! Only `/raft` asks for the secret, and nothing is encrypted. So it listens on loopback alone, until you add your program's
//! authentication and TLS.

pub(crate) mod state;
pub(crate) mod transport;

use std::fs::File;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, UNIX_EPOCH};

use axum::extract::{Path, State};
use axum::http::StatusCode;
use axum::routing::get;
use axum::serve::ListenerExt;
use axum::{BoxError, Json, Router};
use checked_raft::{Config, Event, Index, Service};
use serde_json::{Value, json};
use state::{Command, Notes, Query};

const USAGE: &str = "usage: SECRET=.. sqlite ADDRESS DIRECTORY SEED,.. [init | import FILE | restore FILE | recover]";

/// Is empty until the server has joined. The port has to serve Raft before that.
type App = Arc<OnceLock<Service<Notes>>>;
type Reply<T> = Result<T, (StatusCode, String)>;

fn main() {
    if let Err(error) = run(&std::env::args().skip(1).collect::<Vec<_>>()) {
        eprintln!("{error}");
        std::process::exit(1);
    }
}

#[tokio::main]
pub(crate) async fn run(arguments: &[String]) -> Result<(), BoxError> {
    let [address, directory, seeds, action @ ..] = arguments else { return Err(USAGE.into()) };
    let secret = std::env::var("SECRET").ok().filter(|it| !it.is_empty());
    let (transport, raft) = transport::over_http(secret.ok_or(USAGE)?);
    let config =
        Config::discover("notes", address, directory, seeds.split(',')).transport(&transport);
    let kept = match action {
        [] => return serve(config, raft, address, directory).await,
        [it] if it == "init" => return Ok(Service::<Notes>::bootstrap(config).await?),
        [it, file] if it == "import" => {
            Service::<Notes>::import(config, state::existing(file.as_ref())?).await?;
            println!("Imported {file}. Start this server, then the others with empty directories.");
            return Ok(());
        }
        [it, file] if it == "restore" => {
            Service::<Notes>::restore(config, File::open(file)?).await?
        }
        [it] if it == "recover" => Service::<Notes>::recover(config).await?.index,
        _ => return Err(USAGE.into()),
    };
    println!(
        "Data kept up to index {kept}. Start this server, then the others with empty directories."
    );
    Ok(())
}

async fn serve(
    config: Config,
    raft: Router,
    address: &str,
    directory: &str,
) -> Result<(), BoxError> {
    tracing_subscriber::fmt().with_writer(std::io::stderr).with_env_filter("warn").init();
    let app = App::default();
    let routes = Router::new()
        .route("/notes/{key}", get(read).put(write))
        .route("/changes/{after}", get(next_change))
        .route("/backup", get(backup))
        .with_state(app.clone());
    let mut resolved = tokio::net::lookup_host(address).await?;
    let local = resolved.find(|it| it.ip().is_loopback()).ok_or("ADDRESS must be on loopback")?;
    let listener =
        tokio::net::TcpListener::bind(local).await?.tap_io(|it| drop(it.set_nodelay(true)));
    tokio::spawn(axum::serve(listener, routes.merge(raft)).into_future());

    let database = format!("{directory}/notes.sqlite");
    let service = Service::<Notes>::open_with(config, database.into()).await?;
    // From its first subscription on, the server keeps the latest commands for `/changes`.
    service.subscribe();
    service.join(Duration::from_mins(10)).await?;
    let service = app.get_or_init(|| service);
    tokio::select! {
        () = service.while_leader(|| expire(service)) => {}
        _ = tokio::signal::ctrl_c() => {}
    }
    Ok(service.shutdown().await?)
}

async fn expire(service: &Service<Notes>) {
    loop {
        let now = UNIX_EPOCH.elapsed().map_or(0, |it| it.as_secs().cast_signed());
        if let Ok(Some(_)) = service.query(Query::FirstExpired { now }).await
            && let Err(error) = service.submit(Command::Expire { now }).await
        {
            tracing::warn!(%error, "cannot delete expired notes; retrying");
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}

#[derive(serde::Deserialize)]
struct Note {
    text: String,
    expires: Option<i64>,
}

async fn write(
    app: State<App>,
    Path(key): Path<String>,
    Json(note): Json<Note>,
) -> Reply<Json<Value>> {
    let command = Command::Put { key, text: note.text, expires: note.expires };
    let (index, _) = service(&app)?.submit_indexed(None, command).await.map_err(unavailable)?;
    Ok(Json(json!({ "index": index })))
}

async fn read(app: State<App>, Path(key): Path<String>) -> Reply<Json<Option<String>>> {
    service(&app)?.query(Query::Text { key }).await.map(Json).map_err(unavailable)
}

/// A long poll. The client asks again with the index in the reply, at any server.
async fn next_change(app: State<App>, Path(after): Path<u64>) -> Reply<Json<Value>> {
    match service(&app)?.subscribe_after(Index(after)).next().await {
        Some(Event::Applied { index, command, .. }) => {
            Ok(Json(json!({ "index": index, "command": command })))
        }
        Some(Event::Gap { through }) => Ok(Json(json!({ "index": through, "gap": true }))),
        None => Err(unavailable("the server has stopped")),
    }
}

/// A large database would go to a file or a pipe.
async fn backup(app: State<App>) -> Reply<Vec<u8>> {
    let (_, bytes) = service(&app)?.backup(Vec::new()).await.map_err(unavailable)?;
    Ok(bytes)
}

fn service(app: &App) -> Reply<&Service<Notes>> {
    app.get().ok_or_else(|| unavailable("the server has not joined yet"))
}

fn unavailable(why: impl std::fmt::Display) -> (StatusCode, String) {
    (StatusCode::SERVICE_UNAVAILABLE, format!("{why}\n"))
}
