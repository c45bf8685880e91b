//! Reads certificates in PEM format.

use rustls_pki_types::CertificateDer;
use rustls_pki_types::pem::PemObject as _;

/// Reads the certificates from text in PEM format. There must be at least one.
pub fn ders(text: &str) -> Result<Vec<CertificateDer<'static>>, String> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(text.as_bytes()).collect();
    match read {
        Ok(ders) if ders.is_empty() => Err("contains no certificate in PEM format".to_owned()),
        Ok(ders) => Ok(ders),
        Err(_) => Err("contains invalid PEM data".to_owned()),
    }
}
