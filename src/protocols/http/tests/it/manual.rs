//! The routes of the manual.

use photondb::HttpOptions;
use reqwest::StatusCode;
use serde_json::json;

use crate::support::Fixture;

#[tokio::test]
async fn a_search_leads_to_pages() {
    let fixture = Fixture::start().await;
    let found = fixture.get("/api/manual/search?words=row+rules+owner").await.json();
    let passages = found["passages"].as_array().expect("passages");
    assert_eq!(passages.len(), 20);

    for passage in passages {
        let (name, _) = passage["link"].as_str().and_then(|link| link.split_once('#')).expect("a link");
        let page = fixture.get(&format!("/api/manual/pages/{name}")).await;
        assert_eq!(page.header("content-type"), "text/markdown; charset=utf-8");
        assert!(page.text.contains(passage["text"].as_str().expect("a text")), "{passage}");
    }

    assert_eq!(fixture.get("/api/manual/search?words=qqqzzz").await.json(), json!({"passages": []}));
    assert_eq!(fixture.get("/api/manual/search").await.error_kind(), "BadRequest");
    fixture.stop().await;
}

#[tokio::test]
async fn only_pages_are_served() {
    let fixture = Fixture::start().await;
    assert_eq!(fixture.get("/api/manual/pages/guide%2Fstart.md").await.status, StatusCode::OK);
    for name in ["", "guide", "nothing.md", "..%2FCargo.toml", "%FF"] {
        assert_eq!(
            fixture.get(&format!("/api/manual/pages/{name}")).await.error_kind(),
            "NotFound",
            "{name}"
        );
    }
    fixture.stop().await;
}

#[tokio::test]
async fn the_manual_needs_a_login() {
    let fixture = Fixture::start_with(Some("secret"), HttpOptions::default()).await;
    for path in ["/api/manual/pages/README.md", "/api/manual/search?words=backup"] {
        assert_eq!(fixture.get(path).await.status, StatusCode::UNAUTHORIZED, "{path}");
    }
    fixture.stop().await;
}
