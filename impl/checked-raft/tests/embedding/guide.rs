//! The calls of `EMBEDDING.md` and `docs/operate`.

use std::fs::File;
use std::os::unix::fs::OpenOptionsExt as _;
use std::time::Duration;

use checked_raft::{Config, Event, Peer, Service, Transport};
use subtle::ConstantTimeEq as _;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::support::{Site, Sum};

fn share(listener: TcpListener, secret: [u8; 32]) -> Transport {
    let transport = Transport::new(move |address: String| async move {
        let mut stream = TcpStream::connect(address).await?;
        stream.set_nodelay(true)?;
        stream.write_all(&[b"R".as_slice(), &secret].concat()).await?;
        match stream.read_u8().await? {
            b'Y' => Ok(stream),
            _ => Err(std::io::ErrorKind::PermissionDenied.into()),
        }
    });
    let accepting = transport.clone();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let transport = accepting.clone();
            tokio::spawn(async move {
                stream.set_nodelay(true)?;
                if stream.read_u8().await? != b'R' {
                    return stream.write_all(b"your own protocol").await;
                }
                let mut given = [0; 32];
                stream.read_exact(&mut given).await?;
                if given.ct_ne(&secret).into() {
                    return stream.write_u8(b'N').await;
                }
                stream.write_u8(b'Y').await?;
                transport.accept(stream, Peer::Trusted);
                Ok(())
            });
        }
    });
    transport
}

#[tokio::test]
async fn the_calls_of_the_pages_work_together() -> Result<(), Box<dyn std::error::Error>> {
    let site = Site::of(1);
    let (address, seeds) = (site.address(1), [site.address(1)]);
    let [directory, path] = ["data", "backup"].map(|name| site.home.path().join(name));
    let transport = share(TcpListener::bind(&address).await?, [7; 32]);
    transport.check(&address).await?;
    share(TcpListener::bind(site.address(2)).await?, [8; 32]).check(&address).await.unwrap_err();

    let of_operator = Config::discover("sums", &address, &directory, seeds.clone());
    let _request = tokio::spawn(bootstrap(of_operator.transport(&transport)));

    let config = Config::discover("sums", address, &directory, seeds).transport(&transport);
    let service = Service::<Sum>::open(config.clone()).await?;
    service.join(Duration::from_mins(5)).await?;

    let mut subscription = service.subscribe();
    let (index, _answer) = service.submit_indexed(None, 7).await?;
    match subscription.next().await {
        Some(Event::Applied { index, command, .. }) => println!("{index}: {command}"),
        Some(Event::Gap { through }) => println!("read the state again; it has reached {through}"),
        None => println!("the server has stopped"),
    }
    assert_eq!(subscription.position(), index);

    let private = File::options().write(true).create_new(true).mode(0o600).open(&path)?;
    let (_last_index, file) = service.backup(private).await?;
    file.sync_all()?;
    service.shutdown().await?;
    std::fs::remove_dir_all(&directory)?;
    Service::<Sum>::restore(config.clone(), File::open(&path)?).await?;
    assert_eq!(Service::<Sum>::open(config).await?.query_stale(())?, 7);
    Ok(())
}

async fn bootstrap(config: Config) -> Result<(), checked_raft::ServiceError> {
    Service::<Sum>::bootstrap(config).await?;
    Ok(())
}
